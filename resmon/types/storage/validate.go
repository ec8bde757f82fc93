package storage

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"strings"
	"time"

	"clusd/internal/api/location"
	"clusd/resmon/types"
)

// TypeControl checks whether a path is usable for a witness. Of a UNC path it checks only that the
// server answers, because the input has no credentials. A Cloud Witness never gets this code
// ([MS-CMRP] 3.1.4.3.2.23).
func (witnessType) TypeControl(ctx context.Context, code uint32, in []byte) ([]byte, uint32) {
	if code != types.ValidatePath {
		return nil, statusBadFunction
	}
	path, ok := types.WideText(in)
	if !ok {
		return nil, statusBadParameter
	}
	if l, err := location.ParseShare(path); err == nil && l.Kind == location.SMB {
		return nil, reachShare(ctx, l.Address)
	}
	p := types.Properties{"SharePath": path}
	if checkWitness(p) != nil || witness(nil, types.Resource{Properties: p}).Healthy(ctx) != nil {
		return nil, statusNotFound
	}
	return nil, statusOK
}

// reachShare connects to the server of a UNC path.
func reachShare(ctx context.Context, path string) uint32 {
	const timeout = 5 * time.Second
	const smbPort = "445"
	var server url.URL
	server.Host, _, _ = strings.Cut(strings.TrimLeft(path, `\`), `\`)
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), smbPort)))
	if err != nil {
		return statusBadNetPath
	}
	conn.Close()
	return statusOK
}
