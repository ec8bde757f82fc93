"""Accepts mail on port 587 after STARTTLS and a login. Creates the mailbox once it listens."""

import email
import email.policy
import logging
import signal
import ssl
import sys

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

address, certificate, key, password, path = sys.argv[1:]
logging.basicConfig(level=logging.ERROR)


class Handler:
    async def handle_DATA(self, server, session, envelope):
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        print("Subject:", message["Subject"].strip(), file=mailbox, flush=True)
        return "250 OK"


def authenticate(server, session, envelope, mechanism, login):
    return AuthResult(success=login == (b"clusd", password.encode()), handled=False)


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(certificate, key)
Controller(Handler(), address, 587, server_hostname="mail.example.com", ready_timeout=60, tls_context=tls,
           require_starttls=True, auth_required=True, authenticator=authenticate).start()
mailbox = open(path, "w", encoding="utf-8")
signal.pause()
