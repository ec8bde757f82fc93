"""Logs on to an SMB server with impacket, reads smb.log from the share of logs, and prints it.

usage: smb_logon.py HOST smb1|smb2|smb3 LOGON...

A LOGON is "kerberos" for the ticket cache, or DOMAIN\\USER%PASSWORD for NTLM. All use one connection,
and each prints one line. A refusal prints the step and its status. Several logons need smb2, because
impacket goes on encrypting after a logoff.
"""

import sys

from impacket import nmb, nt_errors, smb, smb3structs
from impacket.smbconnection import SessionError, SMBConnection

host, dialect, *logons = sys.argv[1:]
dialects = {"smb1": smb.SMB_DIALECT, "smb2": smb3structs.SMB2_DIALECT_21, "smb3": smb3structs.SMB2_DIALECT_30}
connection = SMBConnection(host, host, preferredDialect=dialects[dialect])
for logon in logons:
    step = "logon"
    try:
        if logon == "kerberos":
            connection.kerberosLogin("", "")
        else:
            account, password = logon.split("%")
            domain, user = account.split("\\")
            connection.login(user, password, domain)
        step = "share"
        connection.getFile("ClusterLogs", "smb.log", lambda data: print(data.decode()))
    except SessionError as e:
        print(step, nt_errors.ERROR_MESSAGES[e.getErrorCode()][0])
    except (nmb.NetBIOSError, ConnectionError):
        print(step, "closed")
        break
    if step == "share":
        connection.logoff()
