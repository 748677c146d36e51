"""What applications would see go wrong while a cluster of real processes suffers faults."""
