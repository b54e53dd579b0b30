"""The parts of flood.py."""
