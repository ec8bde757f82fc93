"""Drives DCOM with impacket and prints one "name: value" line for each result.

Usage: dcom.py HOST USER PASSWORD ROUNDS
"""
import struct
import sys

from impacket.dcerpc.v5 import dcomrt, rpcrt, transport
from impacket.dcerpc.v5.dcom.oaut import BSTR
from impacket.dcerpc.v5.dtypes import ULONG
from impacket.uuid import string_to_bin, uuidtup_to_bin

host, user, password, rounds = sys.argv[1:]

CLUSTER_LOG = string_to_bin("88E7AC6D-C561-4F03-9A60-39DD768F867D")
CLUSTER_SETUP = string_to_bin("04D55210-B6AC-4248-9E69-2A569D1D2AB6")
UNKNOWN = string_to_bin("11111111-2222-3333-4444-555555555555")
IID_LOG = uuidtup_to_bin(("85923CA7-1B6B-4E83-A2E4-F5BA3BFBB8A3", "0.0"))
IID_LOG_EX2 = uuidtup_to_bin(("2510EA7D-C355-40C9-852C-E3B1B1338D67", "0.0"))

DCERPCSessionError = dcomrt.DCERPCSessionError  # impacket looks for it in the request's module


class GenerateClusterLog(dcomrt.DCOMCALL):
    opnum = 3
    structure = ()


class GenerateClusterLogResponse(dcomrt.DCOMANSWER):
    structure = (("Path", BSTR), ("ErrorCode", ULONG))


class GetCountLogs(dcomrt.DCOMCALL):
    opnum = 10
    structure = ()


class GetCountLogsResponse(dcomrt.DCOMANSWER):
    structure = (("Count", ULONG), ("ErrorCode", ULONG))


def show(name, call):
    try:
        print(name + ":", call())
    except rpcrt.DCERPCException as e:
        code = e.get_error_code()
        print(name + ":", "error", hex(code) if code else str(e).split()[0])


def connect(level):
    rpc = transport.DCERPCTransportFactory("ncacn_ip_tcp:" + host)
    if level != rpcrt.RPC_C_AUTHN_LEVEL_NONE:
        rpc.set_credentials(user, password)
    dce = rpc.get_dce_rpc()
    dce.set_auth_level(level)
    dce.connect()
    return dce


def addresses(bindings):
    return " ".join(b["aNetworkAddr"].rstrip("\0") for b in bindings)


def activator():
    return dcomrt.IRemoteSCMActivator(connect(rpcrt.RPC_C_AUTHN_LEVEL_PKT_INTEGRITY))


stranger = dcomrt.IObjectExporter(connect(rpcrt.RPC_C_AUTHN_LEVEL_NONE))
show("alive without logon", lambda: addresses(stranger.ServerAlive2()))
show("ping without logon", lambda: stranger.ComplexPing()["pSetId"])
show("activation without logon",
     lambda: dcomrt.IRemoteSCMActivator(connect(rpcrt.RPC_C_AUTHN_LEVEL_NONE)).RemoteCreateInstance(CLUSTER_LOG, IID_LOG))
show("unknown class", lambda: activator().RemoteCreateInstance(UNKNOWN, IID_LOG))
show("unknown interface", lambda: activator().RemoteCreateInstance(CLUSTER_LOG, UNKNOWN))
show("setup", lambda: activator().RemoteCreateInstance(CLUSTER_SETUP, dcomrt.IID_IUnknown))
show("class object", lambda: len(activator().RemoteGetClassObject(CLUSTER_LOG, dcomrt.IID_IClassFactory).get_iPid()))

dcom = dcomrt.DCOMConnection(host, user, password)
log = dcom.CoCreateInstanceEx(CLUSTER_LOG, IID_LOG)
show("bindings", lambda: addresses(log.get_cinstance().get_string_bindings()))
show("log", lambda: log.request(GenerateClusterLog(), IID_LOG, log.get_iPid())["Path"]["asData"])

resolver = dcomrt.IObjectExporter(connect(rpcrt.RPC_C_AUTHN_LEVEL_PKT_INTEGRITY))
show("resolved", lambda: addresses(resolver.ResolveOxid2(log.get_oxid(), [7])))
show("unknown exporter", lambda: resolver.ResolveOxid(2, [7]))
ping_set = resolver.ComplexPing(addToSet=[log.get_oid()])["pSetId"]
show("ping", lambda: resolver.SimplePing(ping_set)["ErrorCode"])
show("unknown set", lambda: resolver.SimplePing(2))

# Each round changes the interface twice, and each change takes a new context and a new logon.
counted = 0
for _ in range(int(rounds)):
    ex2 = log.RemQueryInterface(1, [IID_LOG_EX2])
    counted += ex2.request(GetCountLogs(), IID_LOG_EX2, ex2.get_iPid())["Count"] == 0
print("rounds:", counted)

log.RemAddRef()
for _ in range(struct.unpack_from("<I", log.get_objRef(), 28)[0] + 1):
    log.RemRelease()
show("released", lambda: log.request(GenerateClusterLog(), IID_LOG, log.get_iPid()))
