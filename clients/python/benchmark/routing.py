"""Alternates gets and puts of random tenants, while tools/bench counts the calls that the nodes forward.

usage: routing.py CONNECTION_STRING CALLS
"""

import random
import sys

import kvstore

TENANTS = 256

with kvstore.Client(sys.argv[1]) as client:
    for number in range(int(sys.argv[2])):
        key = f"users/{random.randrange(TENANTS):02x}/routed"
        if number % 2 == 0:
            client.get(key)
        else:
            client.put(key, "value")
