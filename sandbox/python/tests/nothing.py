"""`make ci` runs this script first, so that the runtime is compiled once for all tests."""
