"""Tests of the lab's page."""
