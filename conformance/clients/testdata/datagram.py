"""A client of ClusAPI 2 over UDP whose NTLM comes from others.

gss-ntlmssp logs on and makes and checks the signatures. Its sealing differs from [MS-NLMP], so
sealed calls use impacket's functions with gss-ntlmssp's session key.

Usage: datagram.py ADDRESS USER PASSWORD
"""

import hashlib
import socket
import struct
import sys
import uuid

import gssapi
import gssapi.raw
from Cryptodome.Cipher import ARC4
from impacket import ntlm

NTLM = gssapi.OID.from_int_seq("1.3.6.1.4.1.311.2.2.10")
SET_SEQUENCE_NUMBER = gssapi.OID.from_int_seq("1.3.6.1.4.1.7165.655.1.1")
SESSION_KEY = gssapi.OID.from_int_seq("1.2.840.113554.1.2.2.5.5")
DATAGRAM_FLAG = 0x10000
CLUSAPI = uuid.UUID("b97db8b2-4c63-11cf-bff6-08002be23f2f").bytes_le
HEADER = struct.Struct("<BBBB3sB16s16s16sIIIHHHHHBB")
REQUEST, RESPONSE, REJECT, FACK = 0, 2, 6, 9
LAST_FRAGMENT, FRAGMENT = 2, 4
INTEGRITY, PRIVACY = 5, 6
FLAGS = ntlm.NTLMSSP_NEGOTIATE_EXTENDED_SESSIONSECURITY | ntlm.NTLMSSP_NEGOTIATE_128 | ntlm.NTLMSSP_NEGOTIATE_KEY_EXCH


class Rejected(Exception):
    pass


def padded(data: bytes, to: int) -> bytes:
    return data + bytes(-len(data) % to)


class Activity:
    def __init__(self, address: str, user: str, password: str, level: int) -> None:
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.connect((address, 135))
        self.socket.settimeout(60)
        self.id, self.seq, self.level, self.ready = uuid.uuid4().bytes_le, -1, level, False
        name = gssapi.Name("DEMO\\" + user, gssapi.NameType.user)
        self.credentials = gssapi.raw.acquire_cred_with_password(name, password.encode(), usage="initiate", mechs=[NTLM]).creds
        self.context = None
        self.step(None)

    def step(self, token: bytes | None) -> bytes:
        flags = DATAGRAM_FLAG | gssapi.RequirementFlag.integrity | gssapi.RequirementFlag.confidentiality
        target = gssapi.Name("host@node1", gssapi.NameType.hostbased_service)
        result = gssapi.raw.init_sec_context(target, self.credentials, self.context, NTLM, flags, input_token=token)
        self.context = result.context
        return result.token

    def send(self, kind: int, opnum: int, body: bytes, verifier: bytes = b"", fragment: int = 0) -> None:
        header = HEADER.pack(4, kind, 0, 0, b"\x10\0\0", 0, bytes(16), CLUSAPI, self.id, 0, 2, self.seq, opnum,
                             0xFFFF, 0xFFFF, len(body), fragment, 10 if verifier else 0, 0)
        self.socket.send(header + (padded(body, 8) + verifier if verifier else body))

    def answer_callback(self, packet: bytes) -> None:
        (length,) = struct.unpack_from("<I", packet, 100)
        (room,) = struct.unpack_from("<I", packet, len(packet) - 4)
        token = self.step(packet[104:104 + length])
        body = struct.pack("<I16sIII", self.seq, uuid.uuid4().bytes_le, room, 0, len(token))
        body += padded(token, 4) + struct.pack("<II", len(token), 0)
        header = bytearray(packet[:80])
        header[1] = RESPONSE
        struct.pack_into("<H", header, 74, len(body))
        self.socket.send(header + body)
        self.ready = True

    def cipher(self, side: str):
        key = gssapi.raw.inquire_sec_context_by_oid(self.context, SESSION_KEY)[0]
        fresh = hashlib.md5(ntlm.SEALKEY(FLAGS, key, side) + struct.pack("<I", self.seq)).digest()
        return ntlm.SIGNKEY(FLAGS, key, side), ARC4.new(fresh).encrypt

    def number(self) -> None:
        gssapi.raw.set_sec_context_option(SET_SEQUENCE_NUMBER, self.context, struct.pack("=I", self.seq))

    def protect(self, stub: bytes) -> tuple[bytes, bytes]:
        if not self.ready:  # unlike Windows, gss-ntlmssp has no key before the challenge
            return stub, b"\1" + bytes(15)
        if self.level == INTEGRITY:
            self.number()
            return stub, gssapi.raw.get_mic(self.context, stub)
        key, rc4 = self.cipher("Client")
        sealed, signature = ntlm.SEAL(FLAGS, key, None, stub, stub, self.seq, rc4)
        return sealed, signature.getData()

    def unprotect(self, stub: bytes, signature: bytes) -> bytes:
        if self.level == INTEGRITY:
            self.number()
            gssapi.raw.verify_mic(self.context, stub, signature)
            return stub
        key, rc4 = self.cipher("Server")
        stub = rc4(stub)
        if ntlm.MAC(FLAGS, rc4, key, self.seq, stub).getData() != signature:
            raise ValueError("wrong signature")
        return stub

    def call(self, opnum: int, stub: bytes = b"") -> bytes:
        self.seq += 1
        stub, signature = self.protect(stub)
        self.send(REQUEST, opnum, stub, bytes([self.level, 0, 0, 0]) + signature)
        output = b""
        while True:
            packet = self.socket.recv(4096)
            fields = HEADER.unpack_from(packet)
            kind, flags, length, fragment = fields[1], fields[2], fields[15], fields[16]
            if kind == REQUEST:
                self.answer_callback(packet)
            elif kind != RESPONSE:
                raise Rejected(hex(struct.unpack_from("<I", packet, 80)[0]))
            else:
                output += self.unprotect(packet[80:80 + length], packet[-16:])
                if flags & (FRAGMENT | LAST_FRAGMENT) != FRAGMENT:
                    return output
                self.send(FACK, opnum, b"", fragment=fragment)


def has(stub: bytes, text: str) -> bool:
    return text.encode("utf-16-le") in stub


def main(address: str, user: str, password: str) -> None:
    for name, level, secret in ("signed", INTEGRITY, password), ("sealed", PRIVACY, password), ("wrong password", INTEGRITY, "x"):
        activity = Activity(address, user, secret, level)
        try:
            activity.call(3)
        except Rejected as status:
            print(f"{name}: first call rejected with {status}")
        if secret == password:
            nodes = activity.call(7, struct.pack("<I", 1))  # gss-ntlmssp cannot sign an empty stub
            print(f"{name}: nodes {has(nodes, 'NODE1')}")
            types = activity.call(7, struct.pack("<I", 2))
            print(f"{name}: types {has(types, 'Generic Application')}, in fragments {len(types) > 1024}")


main(*sys.argv[1:])
