package kdc

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

const account = "CLUS1$@CORP.EXAMPLE"

func testKeys(tb testing.TB, versions ...uint8) *keytab.Keytab {
	tb.Helper()
	keys := keytab.New()
	for _, v := range versions {
		if err := keys.AddEntry("CLUS1$", "CORP.EXAMPLE", "secret", time.Unix(1, 0), v, etypeID.RC4_HMAC); err != nil {
			tb.Fatal(err)
		}
	}
	return keys
}

// fakeKDC answers every request with the result of answer, or not at all if that is nil.
func fakeKDC(t *testing.T, answer func() []byte) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			if b := answer(); b != nil {
				conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
			}
			io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	return l.Addr().String()
}

func TestLoginNamesTheCause(t *testing.T) {
	for code, want := range map[int32]string{
		errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN: "no such account",
		errorcode.KDC_ERR_CLIENT_REVOKED:      "disabled",
		errorcode.KRB_AP_ERR_SKEW:             "clock",
		errorcode.KDC_ERR_POLICY:              "KDC_ERR_POLICY",
	} {
		refusal := messages.NewKRBError(types.NewPrincipalName(2, "krbtgt/CORP.EXAMPLE"), "CORP.EXAMPLE", code, "")
		b, err := refusal.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		_, err = Login(t.Context(), testKeys(t, 1), account, fakeKDC(t, func() []byte { return b }), false)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("code %d: %v, want %q", code, err, want)
		}
	}
}

// Cancellation closes the connection. The library alone would wait for its own timeout.
func TestLoginIsCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := Login(ctx, testKeys(t, 1), account, fakeKDC(t, func() []byte { cancel(); return nil }), false)
	if !errors.Is(err, ErrUnreachable) || strings.Contains(err.Error(), "timeout") {
		t.Errorf("got %v", err)
	}
}

func TestNewestKeys(t *testing.T) {
	keys := testKeys(t, 2, 3, 1, 3)
	if own := newestKeys(keys, account).Entries; len(own) != 2 || own[0].KVNO != 3 || own[1].KVNO != 3 {
		t.Errorf("got %v", own)
	}
	if own := newestKeys(keys, "OTHER$@CORP.EXAMPLE").Entries; len(own) != 0 {
		t.Errorf("got %v", own)
	}
}

// No error quotes the contents of a keytab.
func FuzzParseKeytab(f *testing.F) {
	data, err := testKeys(f, 1).Marshal()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add(data[:len(data)-6])
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := ParseKeytab(data); err != nil && err.Error() != "the keytab is damaged" {
			t.Errorf("got %q", err)
		}
	})
}
