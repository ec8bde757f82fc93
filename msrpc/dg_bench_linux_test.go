package msrpc

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

const benchServerVariable = "MSRPC_BENCH_SERVER"

// runBenchServer is the server process of BenchmarkDatagramAgainstTCP. It prints its addresses, and
// then its CPU time for each line of input.
func runBenchServer(b *testing.B) {
	b.Helper()
	f := overTCP(b)
	report := os.NewFile(3, "report")
	fmt.Fprintln(report, f.addr, overUDP(b, f))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var use syscall.Rusage
		syscall.Getrusage(syscall.RUSAGE_SELF, &use)
		fmt.Fprintln(report, use.Utime.Nano()+use.Stime.Nano())
	}
}

// startBenchServer returns the addresses of a server in another process, and a function that returns
// the CPU time of that process in ns.
func startBenchServer(b *testing.B) (tcp, udp string, cpu func() float64) {
	b.Helper()
	report, w, err := os.Pipe()
	if err != nil {
		b.Fatal(err)
	}
	cmd := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=^BenchmarkDatagramAgainstTCP$", "-test.benchtime=1x", "-test.cpuprofile="+os.Getenv("SERVER_PROFILE"))
	cmd.Env, cmd.ExtraFiles = append(os.Environ(), benchServerVariable+"=1"), []*os.File{w}
	ask, _ := cmd.StdinPipe()
	if err = cmd.Start(); err != nil {
		b.Fatal(err)
	}
	w.Close()
	b.Cleanup(func() {
		ask.Close()
		cmd.Wait()
		report.Close()
	})
	if _, err = fmt.Fscanln(report, &tcp, &udp); err != nil {
		b.Fatal(err)
	}
	return tcp, udp, func() (ns float64) {
		io.WriteString(ask, "\n")
		if _, err := fmt.Fscanln(report, &ns); err != nil {
			b.Fatal(err)
		}
		return ns
	}
}

// directCalls logs on and returns a function that makes one signed call. Like the TCP client it reads
// the socket itself, so that the server idles equally long between calls.
func directCalls(b *testing.B, address string, stub []byte) func() ([]byte, error) {
	b.Helper()
	c, err := DialDatagrams(b.Context(), address, signedBinding())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { c.Close() })
	mustCall(b, c, opEcho, stub)
	c.nc.SetReadDeadline(time.Now()) // ends the client's goroutines
	c.wg.Wait()
	c.nc.SetReadDeadline(time.Now().Add(time.Hour))
	a, buf := c.idle[0], make([]byte, maxPacketSize)
	return func() ([]byte, error) {
		for a.seq++; ; {
			h := c.header(pkRequest, a)
			c.send(a.sec.append(buf[:0], &h, stub, uniqueNumber(0, 0)+a.seq))
			n, err := c.nc.Read(buf)
			if err != nil {
				return nil, err
			}
			p, _ := parsePacket(buf[:n])
			v, _ := p.verifier()
			if _, ok := a.sec.open(&p, &v); ok && p.seq == a.seq {
				return p.body, nil
			}
		}
	}
}

// BenchmarkDatagramAgainstTCP compares the server's CPU time for a signed call over UDP with that for
// a sealed call over TCP. An iteration makes 1,000 calls of each kind.
func BenchmarkDatagramAgainstTCP(b *testing.B) {
	if os.Getenv(benchServerVariable) != "" { // the process that startBenchServer starts
		runBenchServer(b)
		return
	}
	const calls = 1000
	tcpAddress, udpAddress, cpu := startBenchServer(b)
	tcp := (&fixture{t: b, addr: tcpAddress}).bound(sealedNTLM())
	tcp.Conn().SetDeadline(time.Time{})
	stub := pattern(60)
	udp := directCalls(b, udpAddress, stub)
	measure := func(call func() ([]byte, error)) float64 {
		before := cpu()
		for range calls {
			if _, err := call(); err != nil {
				b.Fatal(err)
			}
		}
		return (cpu() - before) / calls
	}
	var overTCP, overUDP float64
	for b.Loop() {
		overTCP += measure(func() ([]byte, error) { return tcp.Call(0, opEcho, stub) })
		overUDP += measure(udp)
	}
	b.ReportMetric(overTCP/float64(b.N), "tcp-server-ns/call")
	b.ReportMetric(overUDP/float64(b.N), "udp-server-ns/call")
	b.ReportMetric(overUDP/overTCP, "udp/tcp")
}
