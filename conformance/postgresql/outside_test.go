//go:build long

package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/api/postgres"
)

// This file runs the programs of PostgreSQL that read WAL from outside the cluster.

// admitReplicas is the property that outsideReplica needs.
const admitReplicas = postgres.PropAccessRules + "=host replication postgres 10.79.0.0/24 scram-sha-256"

// outside returns a command of the account postgres that connects to the floating address. It must
// be started in the clients' network.
func (c *cluster) outside(ctx context.Context, program string, args ...string) *exec.Cmd {
	script, dir := "", debianPrograms
	if c.options.programs != "" {
		script, dir = "mount -t tmpfs run /run\n"+c.options.mountPrograms(), mountedPrograms
	}
	script += `exec setpriv --reuid=postgres --regid=postgres --init-groups --pdeathsig=KILL "$0" "$@"`
	cmd := exec.CommandContext(ctx, "unshare", append([]string{"--mount", "--ipc", "sh", "-ec", script, dir + "/" + program}, args...)...)
	cmd.Dir, cmd.Env = "/", []string{"PGHOST=" + floating, "PGPASSWORD=" + c.password, "PGCONNECT_TIMEOUT=2"}
	return cmd
}

// outsideReplica makes a replica with pg_basebackup -R, and returns when it has begun to stream from
// the floating address. It runs until stop or the end of the test. If namesake is not nil, the replica
// has the cluster_name of that node's server, as one from a backup of clusd 0.3.0 has.
func (c *cluster) outsideReplica(namesake *rig.Member) (stop func(), err error) {
	top := fmt.Sprint(c.memory, "/NODE", len(c.Members)+1, "/outside")
	dir := top + "/data"
	args := []string{
		"-D", dir, "--data_directory=" + dir, "--hba_file=" + dir + "/pg_hba.conf", "--ident_file=" + dir + "/pg_ident.conf",
		"--listen_addresses=", "--unix_socket_directories=" + top, "--hot_standby=off", "--wal_retrieve_retry_interval=200ms",
	}
	if namesake != nil {
		var id string
		err = c.query(namesake.Address(), "SHOW cluster_name", &id)
		args = append(args, "--cluster_name="+id)
	}
	ctx, cancel := context.WithCancel(c.tb.Context())
	var server sync.WaitGroup
	stop = func() {
		cancel()
		server.Wait()
	}
	c.tb.Cleanup(stop)
	if err = errors.Join(err, os.Chmod(c.memory, 0o755), os.RemoveAll(top), nodes.Command("", "install", "-d", "-o", "postgres", top)); err != nil {
		return stop, err
	}
	log, err := os.Create(top + "/log")
	if err != nil {
		return stop, err
	}
	defer log.Close()
	limited, done := context.WithTimeout(ctx, patience())
	defer done()
	backup, replica := c.outside(limited, "pg_basebackup", "-R", "-D", dir, "--checkpoint=fast", "--no-manifest"), c.outside(ctx, "postgres", args...)
	backup.Stderr, replica.Stderr = log, log
	replica.Cancel = func() error { return replica.Process.Signal(syscall.SIGQUIT) }
	streams := func() error {
		text, failed := os.ReadFile(log.Name())
		if !strings.Contains(string(text), "started streaming WAL") {
			return errors.Join(failed, fmt.Errorf("the outside replica does not stream:\n%s", text))
		}
		return nil
	}
	if err = c.network.Do(backup.Run); err == nil {
		err = c.network.Do(replica.Start)
	}
	if err != nil {
		return stop, errors.Join(err, streams())
	}
	server.Go(func() { _ = replica.Wait() }) // it ends by a signal
	return stop, poll(streams)
}
