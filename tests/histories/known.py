"""Faults of coordfs that are not mended yet: a rule of the model, and the case in which it is broken.

A run that finds only these passes, and says so. Remove a line together with its fault.
"""

KNOWN = set()
