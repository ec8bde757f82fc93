//go:build !race

// go-msrpc v1.5.2 races with itself when a connection is bound again after a call.

package msrpc

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	epmv3 "github.com/oiweiwei/go-msrpc/msrpc/epm/epm/v3"
	mgmtv1 "github.com/oiweiwei/go-msrpc/msrpc/mgmt/mgmt/v1"
	foreign "github.com/oiweiwei/go-msrpc/ndr"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"
)

// rawOp is a go-msrpc operation with raw bytes in both directions.
type rawOp struct {
	op      int
	in, out []byte
}

func (o *rawOp) OpNum() int     { return o.op }
func (o *rawOp) OpName() string { return "/test/v1/bytes" }

func (o *rawOp) MarshalNDRRequest(_ context.Context, w foreign.Writer) error {
	for _, b := range o.in {
		if err := w.WriteData(b); err != nil {
			return err
		}
	}
	return nil
}

func (o *rawOp) UnmarshalNDRResponse(_ context.Context, r foreign.Reader) error {
	for i := range o.out {
		if err := r.ReadData(&o.out[i]); err != nil {
			return err
		}
	}
	return nil
}

func (o *rawOp) UnmarshalNDRRequest(context.Context, foreign.Reader) error { return nil }
func (o *rawOp) MarshalNDRResponse(context.Context, foreign.Writer) error  { return nil }

// TestGoMSRPCClient makes calls with go-msrpc's client: in both syntaxes, at all levels, with
// verification trailers, fragmented, and with 20 in flight.
func TestGoMSRPCClient(t *testing.T) {
	r := testRegistry(7)
	f := overTCP(t, withMapper(r))
	creds := []dcerpc.Option{
		dcerpc.WithCredentials(credential.NewFromPassword("WORKGROUP\\"+testUser, testPassword)),
		dcerpc.WithTargetName("host/node1"),
	}
	verify := []dcerpc.Option{dcerpc.WithVerifyBitMask(true), dcerpc.WithVerifyPresentation(true), dcerpc.WithVerifyHeader2(true)}
	id := testID
	test := dcerpc.WithAbstractSyntax(&dcerpc.SyntaxID{IfUUID: &id, IfVersionMajor: 1})
	for _, security := range []struct {
		name string
		opts []dcerpc.Option
	}{
		{"none", []dcerpc.Option{dcerpc.WithInsecure()}},
		{"NTLM sign", append(creds, dcerpc.WithMechanism(ssp.NTLM), dcerpc.WithSign())},
		{"NTLM seal", append(creds, dcerpc.WithMechanism(ssp.NTLM), dcerpc.WithSeal())},
		{"SPNEGO seal", append(creds, dcerpc.WithMechanism(ssp.SPNEGO), dcerpc.WithMechanism(ssp.NTLM), dcerpc.WithSeal())},
	} {
		for _, syntax := range []struct {
			name string
			opts []dcerpc.Option
		}{
			{"NDR", []dcerpc.Option{dcerpc.WithNDR20()}},
			{"NDR64", []dcerpc.Option{dcerpc.WithNDR64()}},
			{"both", []dcerpc.Option{dcerpc.WithNDR20(), dcerpc.WithNDR64()}},
		} {
			t.Run(security.name+" "+syntax.name, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(gssapi.NewSecurityContext(context.Background()), 20*time.Second)
				defer cancel()
				_, port, _ := net.SplitHostPort(f.addr)
				conn, err := dcerpc.Dial(ctx, "127.0.0.1", dcerpc.WithEndpoint(fmt.Sprintf("ncacn_ip_tcp:[%s]", port)))
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close(ctx)
				opts := append(append(append([]dcerpc.Option{}, security.opts...), syntax.opts...), verify...)
				cc, err := conn.Bind(ctx, append(opts, test)...)
				if err != nil {
					t.Fatalf("bind: %v", err)
				}
				goMSRPCCalls(ctx, t, cc)
				goMSRPCInFlight(ctx, t, func() (dcerpc.Conn, error) { return conn.Bind(ctx, append(opts, test)...) })

				mgmt, err := mgmtv1.NewManagementClient(ctx, conn, opts...)
				if err != nil {
					t.Fatalf("bind mgmt: %v", err)
				}
				if out, failed := mgmt.InquireInterfaceIDs(ctx, &mgmtv1.InquireInterfaceIDsRequest{}); failed != nil || len(out.InterfaceIDVector.InterfaceID) != 3 {
					t.Errorf("inq_if_ids: %+v, %v", out, failed)
				}
				mapper, err := epmv3.NewEpmClient(ctx, conn, opts...)
				if err != nil {
					t.Fatalf("bind epm: %v", err)
				}
				if out, err := mapper.Lookup(ctx, &epmv3.LookupRequest{MaxEntries: 500}); err != nil || len(out.Entries) != 7 {
					t.Errorf("ept_lookup: %+v, %v", out, err)
				}
			})
		}
	}
}

func goMSRPCCalls(ctx context.Context, t *testing.T, cc dcerpc.Conn) {
	t.Helper()
	for _, n := range []int{4, 100, 20000} {
		large := rawOp{op: opLarge, in: u32(uint32(n)), out: make([]byte, n)}
		if err := cc.Invoke(ctx, &large); err != nil || !bytes.Equal(large.out, pattern(n)) {
			t.Fatalf("answer of %d bytes: %v", n, err)
		}
		echo := rawOp{op: opEcho, in: pattern(n), out: make([]byte, n)}
		if err := cc.Invoke(ctx, &echo); err != nil || !bytes.Equal(echo.out, pattern(n)) {
			t.Fatalf("echo of %d bytes: %v", n, err)
		}
	}
}

// goMSRPCInFlight makes 20 concurrent calls on one connection. Each uses its own binding, because
// the calls of a go-msrpc binding share a buffer.
func goMSRPCInFlight(ctx context.Context, t *testing.T, bind func() (dcerpc.Conn, error)) {
	t.Helper()
	const inFlight = 20
	bindings := make([]dcerpc.Conn, inFlight)
	for i := range bindings {
		var err error
		if bindings[i], err = bind(); err != nil {
			t.Fatalf("binding %d: %v", i, err)
		}
	}
	var wg sync.WaitGroup
	for i, cc := range bindings {
		wg.Go(func() {
			for k := range 5 {
				in := pattern(8 + 4*(i+k))
				call := rawOp{op: opEchoWork, in: in, out: make([]byte, len(in))}
				if err := cc.Invoke(ctx, &call); err != nil || !bytes.Equal(call.out, in) {
					t.Errorf("call %d of binding %d: %v", k, i, err)
				}
			}
		})
	}
	wg.Wait()
}
