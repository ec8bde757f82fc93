package netlogon

import (
	"unicode/utf16"

	"clusd/msrpc/auth"
)

// The methods of [MS-NRPC] 3.5.4 that are called here.
const (
	netrServerReqChallenge   = 4
	netrServerAuthenticate3  = 26
	netrLogonSamLogonEx      = 39
	workstationSecureChannel = 2 // NETLOGON_SECURE_CHANNEL_TYPE
	logonNetwork             = 2 // NETLOGON_LOGON_INFO_CLASS
	logonNetworkTransitive   = 6 // the same, and passed on through more than one trust
	validationSamInfo4       = 6 // NETLOGON_VALIDATION_INFO_CLASS; the session key has no extra encryption
)

// Negotiable options, [MS-NRPC] 3.1.4.2. A controller that lacks a required option is refused.
const (
	optionSecureRPC  = 1 << 30 // Y
	optionAES        = 1 << 24 // W
	optionTransitive = 1 << 15 // P
	optionStrongKey  = 1 << 14 // O
	optionInfo4      = 1 << 6  // G
	requiredOptions  = optionSecureRPC | optionAES
	offeredOptions   = requiredOptions | optionTransitive | optionStrongKey | optionInfo4
)

type challengeIn struct {
	Server    *string `ndr:"unique"`
	Computer  string
	Challenge [8]byte
}

type challengeOut struct {
	Challenge [8]byte
	Status    uint32
}

type authenticateIn struct {
	Server     *string `ndr:"unique"`
	Account    string
	Kind       uint16
	Computer   string
	Credential [8]byte
	Options    uint32
}

type authenticateOut struct {
	Credential [8]byte
	Options    uint32
	RID        uint32
	Status     uint32
}

type logonIn struct {
	Server     *string `ndr:"unique"`
	Computer   *string `ndr:"unique"`
	Level      uint16
	Union      uint16       // repeats Level, as the discriminant of NETLOGON_LEVEL
	Logon      *networkInfo `ndr:"unique"`
	Validation uint16
	Flags      uint32
}

// networkInfo is NETLOGON_NETWORK_INFO, [MS-NRPC] 2.2.1.4.5.
type networkInfo struct {
	Domain      unicodeString
	Control     uint32
	Reserved    [2]uint32
	User        unicodeString
	Workstation unicodeString
	Challenge   [8]byte
	NT, LM      byteString
}

// unicodeString is RPC_UNICODE_STRING, and byteString is STRING.
type unicodeString struct {
	Length, Room uint16
	Units        []uint16 `ndr:"unique,size=Size,len=Count"`
	Size, Count  uint32   `ndr:"-"`
}

type byteString struct {
	Length, Room uint16
	Bytes        []byte `ndr:"unique,size=Size,len=Count"`
	Size, Count  uint32 `ndr:"-"`
}

func newUnicode(s string) unicodeString {
	u := utf16.Encode([]rune(s))
	n := uint16(2 * len(u))
	return unicodeString{Length: n, Room: n, Units: u, Size: uint32(len(u)), Count: uint32(len(u))}
}

func newByteString(b []byte) byteString {
	n := uint16(len(b))
	return byteString{Length: n, Room: n, Bytes: b, Size: uint32(n), Count: uint32(n)}
}

// statusInvalidComputerName means that a request does not name the controller ([MS-NRPC] 3.5.4.1).
const statusInvalidComputerName = 0xc0000122

// reasons maps the NTSTATUS codes with which a controller refuses a user ([MS-ERREF] 2.3.1). Any
// other code is treated as a failure of the channel.
var reasons = map[uint32]auth.Reason{
	0xc000005e: "the controller does not know the client's domain or cannot reach its controllers",
	0xc0000064: auth.ReasonUnknownUser,
	0xc000006a: auth.ReasonWrongPassword,
	0xc000006d: "the domain refuses the name or the password",
	0xc000006e: "the domain restricts the account",
	0xc000006f: "logon is not allowed at this time of day",
	0xc0000070: "logon is not allowed from this workstation",
	0xc0000071: "the password has expired",
	0xc0000072: auth.ReasonDisabled,
	0xc00000df: "the controller does not know the client's domain",
	0xc000015b: "the domain does not grant this kind of logon",
	0xc000018c: "the trust between this domain and the client's is broken",
	0xc0000193: "the account has expired",
	0xc0000199: "a machine account may not log on",
	0xc0000224: "the password must be changed first",
	0xc0000234: "the account is locked out",
	0xc00002fa: "the account must log on with a smart card",
	0xc0000413: "the domain does not allow the user to log on to this machine",
	0xc0000418: "the domain's policy blocks NTLM; use Kerberos",
}
