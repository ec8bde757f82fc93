package dnsupdate

import (
	"errors"
	"net"

	"github.com/miekg/dns"

	"clusd/internal/host/kdc"
)

// ErrIgnored means that a server reported success but did not store a record.
var ErrIgnored = errors.New("the server ignored it")

// ErrForeign means that a name has records that another account has made.
var ErrForeign = errors.New("the name has records that the cluster has not made")

// StatusRefused is the Status of an update that the server's policy forbids.
const StatusRefused = dnsErrorBase + dns.RcodeRefused

// Values of StatusDNS ([MS-ERREF] 2.2). A DNS response code is added to dnsErrorBase.
const (
	dnsErrorBase        = 9000
	errorCNAMECollision = 9709
	errorRecordExists   = 9711
	errorNoLogonServers = 1311
	errorLogonFailure   = 1326
	errorInternal       = 1359
	errorTimeout        = 1460
)

// Status returns the value of StatusDNS for the outcome of an update.
func Status(err error) uint32 {
	var r Rcode
	var n net.Error
	switch {
	case err == nil:
		return 0
	case errors.Is(err, ErrIgnored):
		return errorCNAMECollision
	case errors.Is(err, ErrForeign):
		return errorRecordExists
	case errors.As(err, &r):
		return dnsErrorBase + uint32(r)
	case errors.Is(err, kdc.ErrUnreachable):
		return errorNoLogonServers
	case errors.Is(err, ErrKerberos):
		return errorLogonFailure
	case errors.As(err, &n):
		return errorTimeout
	}
	return errorInternal
}
