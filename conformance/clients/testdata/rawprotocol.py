"""Runs cases of Samba's raw DCE/RPC suite, which python3-samba installs.

Without arguments it prints the names of all cases. Otherwise it runs the named cases and prints a
JSON object for each: its name and, if it failed, the traceback. The environment describes the server.
"""
import json
import sys
import unittest

from samba.tests.dcerpc.raw_protocol import TestDCERPC_BIND as Suite

if len(sys.argv) == 1:
    for method in unittest.TestLoader().getTestCaseNames(Suite):
        print(method.removeprefix("test_"))

for name in sys.argv[1:]:
    result = unittest.TestResult()
    Suite("test_" + name).run(result)
    problems = result.errors + result.failures + result.skipped
    print(json.dumps({"name": name, "failure": "".join(text for _, text in problems)}), flush=True)
