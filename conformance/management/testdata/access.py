"""Reports the access that accounts have through svcctl, winreg and the share of logs.

usage: access.py HOST PASSWORD USER...

For each line of input it prints a line of JSON with the access of each user on each front end: none,
read or all. A name that starts with "held" uses what was opened for the previous line.
"""

import json
import sys
import time

from impacket.dcerpc.v5 import rpcrt, rrp, scmr, transport
from impacket.nmb import NetBIOSError
from impacket.smb3structs import FILE_READ_DATA, SMB2_DIALECT_30
from impacket.smbconnection import SessionError, SMBConnection

host, password, *users = sys.argv[1:]
DENIED, INVALID_CONTROL = 5, 1052


def level(call):
    """Returns the result of call, or none if it is denied or its SMB connection was closed."""
    try:
        return call()
    except rpcrt.DCERPCException as e:
        if e.get_error_code() != DENIED:
            raise
    except SessionError as e:
        if "ACCESS_DENIED" not in str(e):
            raise
    except (OSError, NetBIOSError):
        pass
    return "none"


def pipe(smb, name, interface):
    dce = transport.SMBTransport(host, filename=name, smb_connection=smb).get_dce_rpc()
    dce.connect()
    dce.bind(interface)
    return dce


def service(dce):
    manager = scmr.hROpenSCManagerW(dce, dwDesiredAccess=scmr.SC_MANAGER_CONNECT)["lpScHandle"]
    handle = scmr.hROpenServiceW(dce, manager, "ClusSvc", rrp.MAXIMUM_ALLOWED)["lpServiceHandle"]

    def use():
        scmr.hRQueryServiceStatus(dce, handle)
        try:
            scmr.hRControlService(dce, handle, scmr.SERVICE_CONTROL_PAUSE)  # needs full access, and does nothing
        except rpcrt.DCERPCException as e:
            return {DENIED: "read", INVALID_CONTROL: "all"}[e.get_error_code()]

    return use


def service_over_tcp(user):
    rpc = transport.DCERPCTransportFactory("ncacn_ip_tcp:" + host)
    rpc.set_credentials(user, password)
    dce = rpc.get_dce_rpc()
    dce.set_auth_level(rpcrt.RPC_C_AUTHN_LEVEL_PKT_PRIVACY)
    dce.connect()
    dce.bind(scmr.MSRPC_UUID_SCMR)
    return service(dce)


def registry(smb):
    dce = pipe(smb, r"\winreg", rrp.MSRPC_UUID_RRP)
    root = rrp.hOpenLocalMachine(dce)["phKey"]

    def use():
        rrp.hBaseRegQueryInfoKey(dce, root)
        return "read"

    return use


def share(smb):
    tree = smb.connectTree("ClusterLogs")
    file = smb.openFile(tree, "smb.log", desiredAccess=FILE_READ_DATA)

    def use():
        smb.readFile(tree, file, bytesToRead=1)
        return "read"

    return use


def open_all(user):
    smb = SMBConnection(host, host, preferredDialect=SMB2_DIALECT_30)
    smb.login(user, password)
    return {
        "svcctl": level(lambda: service_over_tcp(user)),
        "svcctl pipe": level(lambda: service(pipe(smb, r"\svcctl", scmr.MSRPC_UUID_SCMR))),
        "winreg": level(lambda: registry(smb)),
        "share": level(lambda: share(smb)),
    }


def use_all(opened, prefix=""):
    return {prefix + name: use if use == "none" else level(use) for name, use in opened.items()}


held = {user: {} for user in users}
for _ in sys.stdin:
    results = {user: use_all(held[user], "held ") for user in users}
    for user, result in results.items():
        before, held[user] = held[user], open_all(user)
        result.update(use_all(held[user]))
        deadline = time.monotonic() + 30
        while result["share"] == "none" and result.get("held share") == "read" and time.monotonic() < deadline:
            time.sleep(0.1)  # the node closes the connection within about a second
            result["held share"] = level(before["share"])
    print(json.dumps(results), flush=True)
