package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"clusd/clusdb/tick"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/internal/api/health"
	"clusd/internal/cluster/accounts"
	"clusd/internal/cluster/domainjoin"
	"clusd/internal/host/condition"
	"clusd/internal/host/tlscert"
	"clusd/msrpc/auth"
)

// checkInterval is how often a node checks the parts that have no task of their own.
const checkInterval = 10 * time.Second

var (
	typesTask = condition.Spec{Text: "the resource types cannot be published", Delay: time.Minute}
	pruneTask = condition.Spec{Text: "the output of deleted resources cannot be removed", Times: 2}
	peersTask = condition.Spec{Text: "the guardian does not learn the addresses of the other nodes", Advice: "restart clusd there"}
	cimTask   = condition.Spec{Text: "WMI and WS-Management are unavailable", Delay: condition.AtOnce}

	suspensionTask = condition.Spec{
		Kind: health.Suspensions, Text: "resources are suspended repeatedly", Advice: "check the network and the load there",
		Delay: condition.AtOnce, Times: 2, Expires: health.RepeatWindow,
	}
)

// listenTask describes a listener that reports each failed attempt to open its port.
func listenTask(service string, port uint16) condition.Spec {
	return condition.Spec{
		Text: fmt.Sprintf("%s is not served at port %d", service, port), Advice: "free that port, or configure another",
		Expires: 3 * listenRetryInterval,
	}
}

// startChecks checks the node until stop is called. The files that it reads are otherwise read only
// when a client logs on. stop does not wait, because a stalled disk must not delay a stop or a reload.
func (n *nodeEngine) startChecks(ctx context.Context, c *config.Config, directory *accounts.Directory, member *domainjoin.Member, logs *logging.Loggers) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	check := func(text, advice string, f func() error) {
		task := n.db.Conditions().Register(condition.Spec{Text: text, Advice: advice, Times: 2, Within: 12 * checkInterval})
		go repeatCheck(ctx, func() { task.Report(f()) })
	}
	check("the accounts file is unusable", "repair it, because the node cannot start without it", func() error {
		_, err := auth.LoadUsers(c.UsersFile())
		return err
	})
	check("the cluster's accounts cannot be read", "check db.key there", directory.Check)
	check("the cluster's keys of its domain cannot be read", "check db.key there", member.Check)
	check("log lines are dropped", "check the journal there", logging.Stderr.Check)
	check("audit records are dropped", "check that file and its disk", logs.CheckAudit)
	check("node.address is missing", "give the machine that address again, and make it static or reserve it in DHCP; "+
		"or set node.address in clusd.yaml to one that ip addr shows, and restart clusd there", func() error { return checkAddressKept(c.NodeAddress) })
	if c.Policy != config.PolicyLocal {
		check("the keytab is unusable", "run clusd keytab check there", func() error {
			_, err := auth.OpenKeytab(c.Keytab)
			return err
		})
	}
	if cert, key, selfSigned := c.TLSFiles(); !selfSigned && (c.HTTPPort != 0 || c.Management && c.WSManTLSPort != 0) {
		check("the TLS certificate is unusable", "replace it", func() error { return checkCertificate(cert, key, n.db.Now()) })
	}
	seen := n.monitor.Status().Suspensions
	go repeatCheck(ctx, func() {
		for now := n.monitor.Status().Suspensions; seen < now; seen++ {
			n.db.Conditions().Report(suspensionTask, errors.New("the run lease was not renewed in time"))
		}
	})
	return stop
}

func repeatCheck(ctx context.Context, check func()) {
	next := tick.New(checkInterval)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
			check()
		}
	}
}

// checkAddressKept returns an error if the machine has lost the address that its next start needs.
// It opens a port, as a start does, only if no adapter has the address.
func checkAddressKept(addr netip.Addr) error {
	all, _ := net.InterfaceAddrs() // without them, the port decides
	listed := slices.ContainsFunc(all, func(a net.Addr) bool {
		subnet, ok := a.(*net.IPNet)
		return ok && subnet.IP.Equal(addr.AsSlice())
	})
	if listed || addr.IsLoopback() || !errors.As(checkAddress(addr), new(*missingAddressError)) {
		return nil
	}
	return fmt.Errorf("no adapter has %s, so the next start of clusd would wait for it", addr)
}

// checkCertificate returns an error unless the files hold a certificate that is valid now.
func checkCertificate(certFile, keyFile string, now time.Time) error {
	cert, err := tlscert.Load(certFile, keyFile)
	if err != nil {
		return err
	}
	if from, until := cert.Leaf.NotBefore, cert.Leaf.NotAfter; now.Before(from) || now.After(until) {
		return fmt.Errorf("%s is valid only from %s to %s", certFile, from.Format(time.RFC3339), until.Format(time.RFC3339))
	}
	return nil
}
