"""Runs aiosmtpd on loopback. Prints its addresses, and then each message, as lines of JSON."""

import asyncio
import email
import email.policy
import json
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session


class Handler:
    async def handle_RCPT(self, server: SMTP, session: Session, envelope: Envelope, address: str, options: list[str]) -> str:
        if address.startswith("gone@"):
            return "550 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server: SMTP, session: Session, envelope: Envelope) -> str:
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        print(json.dumps(dict(message.items(), body=message.get_content(), recipients=",".join(envelope.rcpt_tos))), flush=True)
        return "250 OK"


def authenticate(server: SMTP, session: Session, envelope: Envelope, mechanism: str, login: LoginPassword) -> AuthResult:
    if login == (b"robot", b"right-secret"):
        return AuthResult(success=True)
    return AuthResult(success=False, handled=False, message="535 5.7.139 not " + login.password.decode())


async def listen(implicit: ssl.SSLContext | None, **options: object) -> str:
    server = await asyncio.get_running_loop().create_server(
        lambda: SMTP(Handler(), hostname="localhost", authenticator=authenticate, **options), "127.0.0.1", 0, ssl=implicit)
    return "%s:%d" % server.sockets[0].getsockname()


async def main() -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(sys.argv[1])
    print(json.dumps({
        "none": await listen(None),
        "starttls": await listen(None, tls_context=tls, require_starttls=True, auth_required=True),
        "tls": await listen(tls, auth_required=True, auth_require_tls=False, auth_exclude_mechanism=["PLAIN"]),
    }), flush=True)
    await asyncio.Event().wait()


asyncio.run(main())
