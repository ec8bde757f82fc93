"""Sends CIM requests through pywinrm's logon and sealing, and prints the answers.

Standard input is a JSON object with the connection and a list of requests. For each request the
output has the objects of the answer, or its fault. Properties of an embedded object have dotted
names, and a reference is the text of its selectors.
"""

import json
import sys
import uuid
import xml.etree.ElementTree as ET
from xml.sax.saxutils import escape, quoteattr

from winrm.exceptions import InvalidCredentialsError, WinRMTransportError
from winrm.transport import Transport

WMI = "http://schemas.microsoft.com/wbem/wsman/1/wmi/root/MSCluster/"
SCHEMA = "http://schemas.dmtf.org/wbem/cim-xml/2/cim-schema/2/*"
TRANSFER = "http://schemas.xmlsoap.org/ws/2004/09/transfer"
ENUM = "http://schemas.xmlsoap.org/ws/2004/09/enumeration"
ADDRESSING = "http://schemas.xmlsoap.org/ws/2004/08/addressing"
NIL = "{http://www.w3.org/2001/XMLSchema-instance}nil"


def selectors(keys):
    items = "".join(f"<w:Selector Name={quoteattr(k)}>{escape(v)}</w:Selector>" for k, v in keys.items())
    return f"<w:SelectorSet>{items}</w:SelectorSet>"


def send(action, uri, keys, body):
    """Sends a request with the headers that Windows' client sends, and returns the body."""
    return ET.fromstring(transport.send_message(
        f'<s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope" xmlns:a="{ADDRESSING}" xmlns:n="{ENUM}"'
        ' xmlns:w="http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd" xmlns:m="http://schemas.microsoft.com/wbem/wsman/1/wsman.xsd">'
        f'<s:Header><a:To>{job["URL"]}</a:To><w:ResourceURI s:mustUnderstand="true">{uri}</w:ResourceURI>'
        f'<a:ReplyTo><a:Address s:mustUnderstand="true">{ADDRESSING}/role/anonymous</a:Address></a:ReplyTo>'
        f'<a:Action s:mustUnderstand="true">{action}</a:Action><a:MessageID>uuid:{uuid.uuid4()}</a:MessageID>'
        '<w:MaxEnvelopeSize s:mustUnderstand="true">512000</w:MaxEnvelopeSize><w:Locale xml:lang="en-US" s:mustUnderstand="false"/>'
        f'<m:OperationID s:mustUnderstand="false">uuid:{uuid.uuid4()}</m:OperationID>{selectors(keys)}'
        '<w:OptionSet s:mustUnderstand="true"><w:Option Name="__MI_OPERATIONOPTIONS_CHANNEL">1</w:Option></w:OptionSet>'
        f'<w:OperationTimeout>PT60.000S</w:OperationTimeout></s:Header><s:Body>{body}</s:Body></s:Envelope>'.encode()
    )).find("{*}Body")


def enumerate_(uri, keys, filter_):
    """Enumerates two items at a time, so that Pull is used."""
    body = send(ENUM + "/Enumerate", uri, keys, f"<n:Enumerate><w:OptimizeEnumeration/><w:MaxElements>2</w:MaxElements>{filter_}</n:Enumerate>")
    while True:
        yield from body.find(".//{*}Items")
        if body.find(".//{*}EndOfSequence") is not None:
            return
        context = body.findtext(".//{*}EnumerationContext")
        body = send(ENUM + "/Pull", uri, keys, f"<n:Pull><n:EnumerationContext>{context}</n:EnumerationContext><n:MaxElements>2</n:MaxElements></n:Pull>")


def flatten(element, prefix="", into=None):
    into = {} if into is None else into
    if element.tag == "CLASS":
        return {"NAME": [element.get("NAME")], **{e.get("NAME"): [e.tag, e.get("TYPE", "")] for e in element}}
    for child in element:
        name = prefix + child.tag.rpartition("}")[2]
        if child.find("{*}ReferenceParameters") is not None:
            into.setdefault(name, []).extend(s.text for s in child.findall(".//{*}Selector"))
        elif len(child):
            flatten(child, name + ".", into)
        elif child.get(NIL) is None:
            into.setdefault(name, []).append(child.text or "")
    return into


def run(r):
    uri, keys = WMI + r["Class"], r["Keys"] or {}
    values = "".join(f"<p:{k}>{escape(v)}</p:{k}>" for k, vs in (r["Values"] or {}).items() for v in vs)
    if r["Op"] == "raw":
        return ET.fromstring(transport.send_message(r["Text"].encode())).find("{*}Body")
    if r["Op"] == "query":
        return enumerate_(WMI + "*", {}, f'<w:Filter Dialect="http://schemas.microsoft.com/wbem/wsman/1/WQL">{escape(r["Text"])}</w:Filter>')
    if r["Op"] == "classes":
        return enumerate_(SCHEMA, {"__cimnamespace": "root/MSCluster"}, "")
    if r["Op"] == "class":
        return send(TRANSFER + "/Get", SCHEMA, {"__cimnamespace": "root/MSCluster", "ClassName": r["Class"]}, "")
    if r["Op"] == "get":
        return send(TRANSFER + "/Get", uri, keys, "")
    if r["Op"] == "put":
        return send(TRANSFER + "/Put", uri, keys, f'<p:{r["Class"]} xmlns:p="{uri}">{values}</p:{r["Class"]}>')
    return send(f'{uri}/{r["Op"]}', uri, keys, f'<p:{r["Op"]}_INPUT xmlns:p="{uri}">{values}</p:{r["Op"]}_INPUT>')


def answer(request):
    try:
        return {"Objects": [flatten(e) for e in run(request)]}
    except InvalidCredentialsError:
        return {"Fault": "HTTP 401"}
    except WinRMTransportError as e:
        if e.code != 500:
            return {"Fault": f"HTTP {e.code}"}
        fault = ET.fromstring(e.response_text)
        return {"Fault": f'{fault.findtext(".//{*}Subcode/{*}Value")}: {fault.findtext(".//{*}MSFT_WmiError/{*}Message")}'}


job = json.load(sys.stdin)
transport = Transport(
    job["URL"], username=job["User"], password=job["Password"], auth_method=job["Auth"], read_timeout_sec=120,
    server_cert_validation="validate", ca_trust_path=job["Certificate"] or None, message_encryption=job["Encryption"] or "auto")
with open(sys.argv[1], "w", encoding="utf-8") as out:
    json.dump([answer(r) for r in job["Requests"]], out)
