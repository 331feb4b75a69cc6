"""Tests of the lab's search."""
