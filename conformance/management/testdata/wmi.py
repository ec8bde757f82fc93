"""Drives WMI with impacket and prints one "name: value" line for each result.

Usage: wmi.py HOST USER PASSWORD GROUP SET ROUNDS
The script changes the description of GROUP, and creates and removes the group set SET.
"""
import contextlib
import io
import sys

from impacket.dcerpc.v5 import dcomrt, rpcrt
from impacket.dcerpc.v5.dcom import wmi
from impacket.dcerpc.v5.dtypes import NULL

host, user, password, group, group_set, rounds = sys.argv[1:]
FOREVER = 0xFFFFFFFF


def attempt(call):
    try:
        with contextlib.redirect_stdout(io.StringIO()):  # impacket dumps some responses
            return call()
    except rpcrt.DCERPCException as e:
        code = e.get_error_code()
        return hex(code) if code else str(e).split()[0]


def show(name, call):
    print(name + ":", attempt(call))


def rows(enum):
    found = []
    try:
        while True:
            found += enum.Next(FOREVER, 1)
    except wmi.DCERPCSessionError as e:
        if e.get_error_code() != 1:  # WBEM_S_FALSE
            raise
    return found


def query(text):
    enum = services.ExecQuery(text)
    found = rows(enum)
    enum.RemRelease()
    return found


def enumerator(pointer):
    return wmi.IEnumWbemClassObject(dcomrt.INTERFACE(
        services.get_cinstance(), b"".join(pointer["abData"]), services.get_ipidRemUnknown(), target=host))


def invoke(method, *args):
    """Calls a method of a class or instance. impacket only logs its errors, so this keeps them."""
    results = []
    execute = services.ExecMethod
    services.ExecMethod = lambda *a, **k: results.append(attempt(lambda: execute(*a, **k)))
    method(*args)
    services.ExecMethod = execute
    return results[0]


def describe_class():
    c = services.GetObject("MSCluster_ResourceGroup")[0]
    name = c.getProperties()["Name"]
    parameter = c.getMethods()["SetPreferredOwners"]["InParams"]["NodeNames"]
    return c.getObject().ctParent["name"].split()[0], name["qualifiers"]["key"], parameter["stype"], parameter["qualifiers"]["ID"]


def subclasses():
    enum = enumerator(services.CreateClassEnum("MSCluster_LogicalElement", 1)["ppEnum"])
    return {"MSCluster_Resource", "MSCluster_ResourceGroup"} <= {c.getClassName() for c in rows(enum)}


def positions():
    enum = services.CreateInstanceEnum("MSCluster_Node")
    enum.Skip(FOREVER, 1)
    clone = enumerator(enum.Clone()["ppEnum"])
    rest = len(rows(enum))
    enum.Reset()
    return rest, len(rows(clone)), len(rows(enum))


def put():
    changed = query("SELECT Name, Description FROM MSCluster_ResourceGroup WHERE Name = '%s'" % group)[0]
    changed.Description = "set by " + user
    return services.PutInstance(changed.marshalMe()).GetCallStatus(FOREVER)


def create_set():
    out = invoke(services.GetObject("MSCluster_GroupSet")[0].CreateSet, group_set, [group], None)
    return out if isinstance(out, str) else (out.ReturnValue, out.CreatedSet.Name, out.CreatedSet.GroupNames)


def remove_set():
    return [services.ExecMethod('MSCluster_GroupSet.Name="%s"' % s.Name, "Remove").ReturnValue
            for s in query("SELECT Name FROM MSCluster_GroupSet WHERE Name = '%s'" % group_set)]


def without_privacy():
    services.get_cinstance().set_auth_level(rpcrt.RPC_C_AUTHN_LEVEL_PKT_INTEGRITY)
    for connections in dcomrt.INTERFACE.CONNECTIONS[host].values():
        connections.clear()  # the next call logs on again
    return query("SELECT Name FROM MSCluster_Node")


connection = dcomrt.DCOMConnection(host, user, password)
login = wmi.IWbemLevel1Login(connection.CoCreateInstanceEx(wmi.CLSID_WbemLevel1Login, wmi.IID_IWbemLevel1Login))
client_id = wmi.IWbemLoginClientID(login.RemQueryInterface(1, [wmi.IID_IWbemLoginClientID]))
show("client", lambda: client_id.SetClientInfo("CLIENT")["ErrorCode"])
show("locale version", login.EstablishPosition)
show("challenge", login.RequestChallenge)
show("unknown namespace", lambda: login.NTLMLogin(r"\\.\root\virtualization\v2", NULL, NULL))
services = login.NTLMLogin(r"\\%s\ROOT\mscluster" % host, NULL, NULL)

show("class", describe_class)
show("unknown class", lambda: services.GetObject("MSCluster_Nothing"))
show("subclasses", subclasses)
show("instance", lambda: services.GetObject('MSCluster_Node.Name="NODE2"')[0].Name)
show("unknown instance", lambda: services.GetObject('MSCluster_Node.Name="NODE9"'))
show("skip, clone, reset", positions)
show("reset forward only", lambda: services.ExecQuery("SELECT Name FROM MSCluster_Node", 0x20).Reset())
show("invalid query", lambda: query("SELECT FROM"))
show("invalid flags", lambda: services.ExecQuery("SELECT Name FROM MSCluster_Node", 0x40000000))
show("events", lambda: services.ExecNotificationQuery("SELECT * FROM __InstanceModificationEvent WITHIN 2"))
show("delete", lambda: services.DeleteInstance('MSCluster_Node.Name="NODE2"'))
show("queries", lambda: sum(len(query("SELECT Name FROM MSCluster_Cluster")) for _ in range(int(rounds))))
show("put", put)
show("create set", create_set)
show("remove set", remove_set)
show("without privacy", without_privacy)
