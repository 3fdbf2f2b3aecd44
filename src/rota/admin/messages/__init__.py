"""Reads and checks a job's messages and signals."""
