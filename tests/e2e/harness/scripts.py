"""What the tests of scripts and functions share."""

OK = ("+", b"OK")


def library(name, body="return 1", function=None):
    """The code of a library with one read-only function, by default of the same name."""
    return (f"#!lua name={name}\nredis.register_function{{function_name = '{function or name}', "
            f"flags = {{'no-writes'}}, callback = function(keys) {body} end}}")


def library_names(connection):
    return sorted(entry[1][1][1].decode() for entry in connection.call("FUNCTION", "LIST")[1])
