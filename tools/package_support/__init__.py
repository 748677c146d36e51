"""What tools/package puts into the Debian packages."""
