"""A program for each release. It fills that release's recorded stores, and runs their jobs in the tests."""
