"""Inserting, claiming, finishing and changing jobs in Redis."""
