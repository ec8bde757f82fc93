"""Discovers the cluster, queries the schema and waits for events with impacket.

Usage: wmi_events.py HOST USER PASSWORD GROUP
The script changes the description of GROUP.
"""
import io
import sys
import threading

from impacket.dcerpc.v5 import dcomrt, rpcrt
from impacket.dcerpc.v5.dcom import wmi
from impacket.dcerpc.v5.dtypes import NULL

host, user, password, group = sys.argv[1:]
FOREVER = 0xFFFFFFFF
sys.stdout = io.StringIO()  # impacket dumps some objects


def show(*values):
    print(*values, file=sys.__stdout__)


def status(call):
    try:
        call()
        return 0
    except rpcrt.DCERPCException as e:
        return hex(e.get_error_code())


def rows(enum):
    found = []
    while status(lambda: found.extend(enum.Next(FOREVER, 1))) == 0:
        pass
    return found


def subscribe(text):
    """impacket's ExecNotificationQuery returns no enumerator."""
    request = wmi.IWbemServices_ExecNotificationQuery()
    request["strQueryLanguage"]["asData"], request["strQuery"]["asData"] = "WQL\0", text + "\0"
    request["lFlags"], request["pCtx"] = 0x30, NULL
    pointer = services.request(request, iid=wmi.IID_IWbemServices, uuid=services.get_iPid())["ppEnum"]
    return wmi.IEnumWbemClassObject(dcomrt.INTERFACE(
        services.get_cinstance(), b"".join(pointer["abData"]), services.get_ipidRemUnknown(), target=host))


def describe():
    changed = rows(services.ExecQuery("SELECT Name, Description FROM MSCluster_ResourceGroup WHERE Name = '%s'" % group))[0]
    changed.Description = "watched"
    services.PutInstance(changed.marshalMe())


connection = dcomrt.DCOMConnection(host, user, password)
login = wmi.IWbemLevel1Login(connection.CoCreateInstanceEx(wmi.CLSID_WbemLevel1Login, wmi.IID_IWbemLevel1Login))
show("namespaces:", [n.Name for n in rows(login.NTLMLogin("//./root", NULL, NULL).ExecQuery("select * from __Namespace"))])
services = login.NTLMLogin("//./root/MSCluster", NULL, NULL)
classes = rows(services.ExecQuery("SELECT * FROM meta_class WHERE __CLASS = 'MSCluster_AffinityRule'"))
show("schema:", [(c.getClassName(), "CreateAffinityRule" in c.getMethods()) for c in classes])

QUERY = ("SELECT * FROM __InstanceModificationEvent WITHIN 1 WHERE TargetInstance ISA 'MSCluster_ResourceGroup'"
         " AND TargetInstance.Description != PreviousInstance.Description")
events = subscribe(QUERY)
show("timeout:", status(lambda: events.Next(50, 1)))
threading.Thread(target=describe, daemon=True).start()  # impacket gives each thread a connection
event = events.Next(FOREVER, 1)[0]
previous = event.PreviousInstance  # impacket leaves the inherited TargetInstance encoded
show("event:", event.getClassName(), previous.Name,
     b"watched" in event.TargetInstance.getData() and "watched", previous.Description != "watched")
show("reset:", status(events.Reset))
show("quota:", [status(lambda: subscribe(QUERY)) for _ in range(32)][-2:])
for _ in range(5):  # one for each reference
    events.RemRelease()
show("after a release:", status(lambda: subscribe(QUERY)))
