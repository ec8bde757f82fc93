"""Uses the pipes winreg and svcctl with impacket, and prints the results as JSON.

usage: smb_pipes.py HOST USER PASSWORD smb1|smb3 read|read-sealed|stop|start|hold|guess
"""

import json
import sys
import time

from impacket import smb, smb3structs
from impacket.dcerpc.v5 import rpcrt, rrp, scmr, transport
from impacket.smbconnection import SessionError, SMBConnection

host, user, password, dialect, action = sys.argv[1:]
conn = SMBConnection(host, host, preferredDialect=smb.SMB_DIALECT if dialect == "smb1" else smb3structs.SMB2_DIALECT_30)
results = {}


def bind(pipe, interface):
    over = transport.SMBTransport(host, filename=pipe, smb_connection=conn)
    dce = over.get_dce_rpc()
    if action == "read-sealed":
        dce.set_credentials(user, password)
        dce.set_auth_level(rpcrt.RPC_C_AUTHN_LEVEL_PKT_PRIVACY)
    dce.connect()
    dce.bind(interface)
    return dce


def note(name, call):
    try:
        value = call()
        results[name] = str(value).rstrip("\0") if isinstance(value, (str, int)) else "ok"
    except rpcrt.DCERPCException as e:
        results[name] = f"error {e.get_error_code()}"


def read_registry():
    dce = bind(r"\winreg", rrp.MSRPC_UUID_RRP)
    root = rrp.hOpenLocalMachine(dce)["phKey"]

    def key(path, access=rrp.MAXIMUM_ALLOWED):
        return rrp.hBaseRegOpenKey(dce, root, path, samDesired=access)["phkResult"]

    def value(path, name):
        return rrp.hBaseRegQueryValue(dce, key(path), name, 4)[1]  # too little room for a text at first

    def roots():
        count = rrp.hBaseRegQueryInfoKey(dce, root)["lpcSubKeys"]
        return " ".join(rrp.hBaseRegEnumKey(dce, root, i)["lpNameOut"].rstrip("\0") for i in range(count))

    def first_value(path):
        v = rrp.hBaseRegEnumValue(dce, key(path), 0)
        return v["lpValueNameOut"].rstrip("\0") + "=" + rrp.unpackValue(v["lpType"], v["lpData"])

    control = r"system\currentcontrolset\control"
    note("installation state", lambda: value(r"SOFTWARE\Microsoft\Windows NT\CurrentVersion\Cluster Server", "ClusterInstallationState"))
    note("computer", lambda: value(control + r"\ComputerName\ActiveComputerName", "computername"))
    note("cluster", lambda: value("Cluster", "ClusterName"))
    note("roots", roots)
    note("values", lambda: first_value(control + r"\ProductOptions"))
    note("open with full access", lambda: key("SYSTEM", 0xF003F))
    note("missing key", lambda: key(r"SOFTWARE\Missing"))
    note("set value", lambda: rrp.hBaseRegSetValue(dce, key("Cluster"), "ClusterName", rrp.REG_SZ, "OTHER"))
    note("create key", lambda: rrp.hBaseRegCreateKey(dce, root, r"SOFTWARE\New"))
    note("delete key", lambda: rrp.hBaseRegDeleteKey(dce, root, "Cluster"))
    rrp.hBaseRegCloseKey(dce, root)


def use_service():
    dce = bind(r"\svcctl", scmr.MSRPC_UUID_SCMR)
    manager = scmr.hROpenSCManagerW(dce, dwDesiredAccess=scmr.SC_MANAGER_CONNECT)["lpScHandle"]

    def service(access=rrp.MAXIMUM_ALLOWED):
        return scmr.hROpenServiceW(dce, manager, "ClusSvc", access)["lpServiceHandle"]

    note("service state", lambda: scmr.hRQueryServiceStatus(dce, service())["lpServiceStatus"]["dwCurrentState"])
    note("open to stop", lambda: service(scmr.SERVICE_STOP))
    if action == "stop":
        note("stop", lambda: scmr.hRControlService(dce, service(), scmr.SERVICE_CONTROL_STOP))
    if action == "start":
        note("start", lambda: scmr.hRStartServiceW(dce, service()))


def guess():
    began, refused = time.monotonic(), 0
    for i in range(18):
        try:
            conn.login(user, f"guess{i}")
        except SessionError as e:
            refused += "STATUS_LOGON_FAILURE" in str(e)
    results.update(refused=str(refused), time=f"{time.monotonic() - began:.3f}s")


if action == "guess":
    guess()
elif action == "hold":
    conn.login(user, password)
    conn.connectTree("IPC$")
    print("connected", flush=True)
    socket = conn.getSMBServer().get_socket()
    socket.settimeout(None)
    socket.recv(1)
else:
    conn.login(user, password)
    if action.startswith("read"):
        read_registry()
    use_service()
print(json.dumps(results))
