"""Asks WS-Management for the cluster's name, with MIT's GSS-API for the logon and the sealing.

Usage: wsman_kerberos.py HOST SERVICE MODE [CERTIFICATE]
MODE is Kerberos, Negotiate (SPNEGO) or bare (a Kerberos token under Negotiate). With a certificate
the connection uses TLS, and the mode unbound leaves out the channel bindings.
"""

import base64
import hashlib
import http.client
import re
import ssl
import struct
import sys

import gssapi
from gssapi.raw import IOV, ChannelBindings, IOVBufferType, unwrap_iov, wrap_iov

host, service, mode = sys.argv[1:4]
REQUEST = b"""<s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope"
 xmlns:a="http://schemas.xmlsoap.org/ws/2004/08/addressing" xmlns:w="http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd"><s:Header>
<a:Action>http://schemas.xmlsoap.org/ws/2004/09/transfer/Get</a:Action>
<w:ResourceURI>http://schemas.microsoft.com/wbem/wsman/1/wmi/root/mscluster/MSCluster_Cluster</w:ResourceURI>
<w:SelectorSet><w:Selector Name="Name">clus1</w:Selector></w:SelectorSet></s:Header><s:Body/></s:Envelope>""".decode().encode("utf-16")

bindings = None
if len(sys.argv) > 4:
    tls = ssl.create_default_context(cafile=sys.argv[4])
    tls.check_hostname = False  # the realm's domain is not that of the machine
    connection = http.client.HTTPSConnection(host, 5986, context=tls)
    connection.connect()
    if mode != "unbound":
        bindings = ChannelBindings(application_data=b"tls-server-end-point:" + hashlib.sha256(connection.sock.getpeercert(True)).digest())
else:
    connection = http.client.HTTPConnection(host, 5985)


def post(body, headers):
    connection.request("POST", "/wsman", body, headers)
    response = connection.getresponse()
    data = response.read()
    if response.status != 200:
        sys.exit(f"HTTP {response.status}")
    return response, data


scheme = "Kerberos" if mode == "Kerberos" else "Negotiate"
flag = gssapi.RequirementFlag
context = gssapi.SecurityContext(
    name=gssapi.Name(f"{service}@{host}", gssapi.NameType.hostbased_service), usage="initiate", channel_bindings=bindings,
    mech=gssapi.OID.from_int_seq("1.3.6.1.5.5.2") if mode == "Negotiate" else gssapi.MechType.kerberos,
    flags=[flag.mutual_authentication, flag.confidentiality, flag.integrity, flag.out_of_sequence_detection])
reply, _ = post(b"", {"Authorization": scheme + " " + base64.b64encode(context.step()).decode()})
context.step(base64.b64decode(reply.getheader("WWW-Authenticate").split()[1]))
assert context.complete


def sealed(message):
    protocol = b"application/HTTP-%s-session-encrypted" % (b"Kerberos" if mode == "Kerberos" else b"SPNEGO")
    start, end = b"\tContent-Type: application/octet-stream\r\n", b"--Encrypted Boundary--\r\n"
    iov = IOV(IOVBufferType.header, message, IOVBufferType.padding, std_layout=False)
    wrap_iov(context, iov, confidential=True)
    _, body = post(
        b"--Encrypted Boundary\r\n\tContent-Type: %s\r\n\tOriginalContent: type=application/soap+xml;charset=UTF-16;Length=%d\r\n--Encrypted Boundary\r\n"
        % (protocol, len(message)) + start + struct.pack("<I", len(iov[0].value)) + iov[0].value + iov[1].value + end,
        {"Content-Type": f'multipart/encrypted;protocol="{protocol.decode()}";boundary="Encrypted Boundary"'})
    assert protocol in body and "CLUS1".encode("utf-16-le") not in body
    data = body.partition(start)[2].removesuffix(end)
    split = 4 + struct.unpack_from("<I", data)[0]
    iov = IOV((IOVBufferType.header, False, data[4:split]), data[split:], std_layout=False)
    assert unwrap_iov(context, iov).encrypted
    return iov[1].value


for _ in range(2):  # the second message has the next sequence number
    answer = post(REQUEST, {"Content-Type": "application/soap+xml;charset=UTF-16"})[1] if len(sys.argv) > 4 else sealed(REQUEST)
    print(re.search("<p:Name>(.*?)<", answer.decode("utf-16"))[1])
