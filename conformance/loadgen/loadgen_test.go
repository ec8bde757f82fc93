package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func TestParseNamesWhatIsAllowed(t *testing.T) {
	for flag, want := range map[string]string{
		"-work=Nonsense": "allowed: GetClusterName, QueryValue, SetValue",
		"-conns=0":       "allowed: numbers from 1 to 1000",
		"-conns=1,x":     "allowed: numbers from 1 to 1000",
	} {
		_, err := parse([]string{flag})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q in it", flag, err, want)
		}
	}
}

func TestQuantiles(t *testing.T) {
	r := result{ops: 100, elapsed: 2 * time.Second, cpu: time.Millisecond}
	for i := range 100 {
		r.took = append(r.took, time.Duration(i+1)*time.Microsecond)
	}
	if p50, p99 := r.quantile(0.5), r.quantile(0.99); p50 != 51 || p99 != 100 {
		t.Errorf("p50 %v, p99 %v; want 51 and 100", p50, p99)
	}
	if row := strings.Fields(r.row("x", 8)); row[2] != "50" || row[5] != "10.0" {
		t.Errorf("row %q: want 50 per second and 10.0 us of server CPU", row)
	}
}

func TestReadyLine(t *testing.T) {
	if _, err := spawn(exec.Command("echo", "no such line"), after("READY ")); !errors.Is(err, io.EOF) {
		t.Errorf("no READY line: error %v, want the end of the output", err)
	}
}

// TestMain lets the test binary act as the server for TestPingPongMeasures.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "-answer" {
		if err := run(os.Args[1:], os.Stdout); err != nil {
			panic(err)
		}
		return
	}
	os.Exit(m.Run())
}

func TestPingPongMeasures(t *testing.T) {
	s, err := startEchoServer("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	defer s.stop()
	r, err := pingPong(s, 2, 20*time.Millisecond)
	if err != nil || r.ops == 0 || r.ops != len(r.took) || r.cpu == 0 {
		t.Errorf("%+v, %v", r, err)
	}
}
