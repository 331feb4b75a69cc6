"""Tests of the untimed model that the search and the stepper share."""
