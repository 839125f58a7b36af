"""Runs aiosmtpd on the listening socket 3 until the standard input ends.

Usage: smtpd.py starttls|implicit CERTIFICATE OUTPUT

The server requires TLS, a full name in the greeting, and AUTH LOGIN or XOAUTH2. It does not know the recipient
b@example.org, and writes the last message to OUTPUT.
"""

import asyncio
import base64
import socket
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult

mode, certificate, output = sys.argv[1:]


class Handler:
    async def auth_XOAUTH2(self, server, args):
        return AuthResult(success=base64.b64decode(args[1]) == b"user=mailbox\1auth=Bearer t0ken\1\1", handled=False)

    async def handle_RCPT(self, server, session, envelope, address, options):
        if "." not in session.host_name:
            return "504 5.5.2 the greeting needs a full name"
        if address == "b@example.org":
            return "550 5.1.1 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        with open(output, "wb") as f:
            f.write(f"Delivered-To: {', '.join(envelope.rcpt_tos)}\r\n".encode() + envelope.content)
        return "250 OK"


def authenticate(server, session, envelope, mechanism, data):
    return AuthResult(success=(data.login, data.password) == (b"soc", b"s3cret"), handled=False)


async def main():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate)
    starttls = mode == "starttls"

    def connection():
        return SMTP(Handler(), hostname="mail.example", tls_context=context if starttls else None,
                    require_starttls=starttls, auth_require_tls=starttls, auth_required=True,
                    auth_exclude_mechanism=["PLAIN"], authenticator=authenticate)

    loop = asyncio.get_running_loop()
    await loop.create_server(connection, sock=socket.socket(fileno=3), ssl=None if starttls else context)
    await loop.run_in_executor(None, sys.stdin.read)


asyncio.run(main())
