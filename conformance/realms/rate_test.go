//go:build system || long

package realms

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// TestMain also acts as the client for sealedRate, because that client must run in the namespace.
func TestMain(m *testing.M) {
	node, err := strconv.Atoi(os.Getenv("SEALED_CALLS_OF"))
	if err != nil {
		os.Exit(nodes.Main(m))
	}
	if err := compareRates(node); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	os.Exit(0)
}

// sealed is an authentication method and the CPU time that its calls have used.
type sealed struct {
	name   string
	client *client.Client
	spent  time.Duration
}

// compareRates calls the node alternately with NTLM and Kerberos, and compares the CPU time per
// call of client and node together. Other load on the machine hardly affects CPU time. On an idle
// machine, one round is enough.
func compareRates(node int) error {
	const calls, rounds, least = 3000, 20, 0.7
	kinds := []*sealed{{name: "NTLM"}, {name: "Kerberos with AES"}, {name: "Kerberos with RC4"}}
	for i, conf := range []string{"", "/etc/krb5.conf", os.Getenv("RC4_CONF")} {
		cfg := client.Config{Nodes: []string{nodeHost}, User: localUser, Password: password}
		if conf != "" {
			var err error
			if cfg.Tickets, err = client.LoadTickets(func(name string) string {
				return map[string]string{"KRB5CCNAME": os.Getenv("KRB5CCNAME"), "KRB5_CONFIG": conf}[name]
			}); err != nil {
				return err
			}
		}
		c, err := client.Dial(context.Background(), cfg)
		if err != nil {
			return fmt.Errorf("%s: %w", kinds[i].name, err)
		}
		defer func() { _ = c.Close() }()
		kinds[i].client = c
	}
	for round := 1; ; round++ {
		for _, k := range kinds {
			if err := k.call(calls, node); err != nil {
				return fmt.Errorf("%s: %w", k.name, err)
			}
		}
		enough, per := true, time.Duration(round*calls)
		for _, k := range kinds {
			rate := float64(kinds[0].spent) / float64(k.spent)
			fmt.Printf("round %d: %s: %s of CPU time per call, %.0f %% of the rate of NTLM\n", round, k.name, k.spent/per, 100*rate)
			enough = enough && rate >= least
		}
		if enough {
			return nil
		}
		if round == rounds {
			return errors.New("sealed calls with Kerberos cost too much")
		}
	}
}

// call makes a number of calls and adds their CPU time to k.spent.
func (k *sealed) call(calls, node int) error {
	before, err := spentBy(node)
	for i := 0; i < calls && err == nil; i++ {
		_, _, err = k.client.ClusterName()
	}
	if err != nil {
		return err
	}
	after, err := spentBy(node)
	k.spent += after - before
	return err
}

// spentBy returns the combined CPU time of this process and process pid.
func spentBy(pid int) (time.Duration, error) {
	const tick = time.Second / 100 // USER_HZ
	var own syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &own); err != nil {
		return 0, err
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	user, err1 := strconv.Atoi(string(fields[11]))
	system, err2 := strconv.Atoi(string(fields[12]))
	return time.Duration(own.Utime.Nano()+own.Stime.Nano()) + time.Duration(user+system)*tick, errors.Join(err1, err2)
}

// sealedRate checks that calls sealed with Kerberos, including RC4, reach at least 70% of the rate
// of calls sealed with NTLM.
func (w *world) sealedRate(cache string) {
	w.t.Helper()
	conf := w.must("", "cat", "/etc/krb5.conf")
	w.write("rc4.conf", strings.Replace(conf, "[libdefaults]", "[libdefaults]\n\tdefault_tgs_enctypes = arcfour-hmac", 1), 0o644)
	self, err := os.Executable()
	if err != nil {
		w.t.Fatal(err)
	}
	out, err := w.try("", "env", fmt.Sprint("SEALED_CALLS_OF=", w.node.Process.Pid), "KRB5CCNAME="+cache, "RC4_CONF="+w.path("rc4.conf"), self)
	if w.t.Log(out); err != nil {
		w.t.Error(err)
	}
	if log, err := os.ReadFile(w.path("kdc.log")); err != nil || !bytes.Contains(log, []byte("arcfour-hmac(23)}")) {
		w.t.Errorf("no session key of RC4 was asked for: %v", err)
	}
}
