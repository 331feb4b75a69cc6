"""Tests of the lab's system."""
