"""Prints the names of a cluster's nodes, which it reads over DCOM with impacket.

Usage: demo_wmi.py HOST DOMAIN USER PASSWORD
"""
import sys

from impacket.dcerpc.v5 import dcomrt
from impacket.dcerpc.v5.dcom import wmi
from impacket.dcerpc.v5.dtypes import NULL

host, domain, user, password = sys.argv[1:]
connection = dcomrt.DCOMConnection(host, user, password, domain)
try:
    login = wmi.IWbemLevel1Login(connection.CoCreateInstanceEx(wmi.CLSID_WbemLevel1Login, wmi.IID_IWbemLevel1Login))
    rows = login.NTLMLogin("//./root/MSCluster", NULL, NULL).ExecQuery("SELECT Name FROM MSCluster_Node")
    print("nodes:", *sorted(rows.Next(0xFFFFFFFF, 1)[0].Name for _ in range(3)))
finally:
    connection.disconnect()
