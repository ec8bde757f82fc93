//go:build long

package agent_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/agent"
)

// The configuration that an adoption takes from Debian survives a power loss, and so does the WAL
// that a rewind drops.
func TestCopiedFilesSurvivePowerLoss(t *testing.T) {
	t.Parallel()
	db := newCluster(t, 2, nil)
	a, b := db.nodes[0], db.nodes[1]
	losePower := a.useDisk()
	a.installTemplate()
	const tuning = "work_mem = 7MB\n"
	a.moveConfigurationToDebian(tuning)
	db.run(exec.Command("sync", "--file-system", a.dir))
	db.properties[postgres.PropAdopt] = a.name + ":" + a.dir
	db.start()

	a.isolate()
	db.cut(b, a)
	const unconfirmed = "a message that only A has"
	a.exec("set synchronous_commit = local; select pg_logical_emit_message(true, 'test', '" + unconfirmed + "'); insert into orders values (-1)")
	losePower()
	if got, err := os.ReadFile(filepath.Join(a.dir, "conf.d/tuning.conf")); string(got) != tuning {
		t.Errorf("after the adoption, tuning.conf has %q: %v", got, err)
	}

	db.reconnect()
	b.elect()
	b.commit()
	a.start()
	db.settle()
	a.checkRepairs(postgres.Rewinding)
	losePower()
	files, err := filepath.Glob(a.dir + "~diverged/*")
	db.must(err)
	var dropped []byte
	for _, file := range files {
		segment, unread := os.ReadFile(file)
		db.must(unread)
		dropped = append(dropped, segment...)
	}
	if !bytes.Contains(dropped, []byte(unconfirmed)) {
		t.Errorf("after the rewind, the %d bytes of %q lack the dropped commit", len(dropped), files)
	}
}

// moveConfigurationToDebian moves the configuration to where Debian keeps it, and adds a file.
func (n *node) moveConfigurationToDebian(tuning string) {
	c := n.c
	c.t.Helper()
	const debian = "/etc/postgresql"
	c.run(exec.Command("mount", "--bind", c.mkdir("etc"), debian))
	c.t.Cleanup(func() { c.run(exec.Command("umount", "--lazy", debian)) })
	dir := c.mkdir(fmt.Sprintf("etc/%d/main", agent.Survey(cloneName, n.name, nil).Major))
	c.must(os.Mkdir(filepath.Join(dir, "conf.d"), 0o755))
	c.must(os.WriteFile(filepath.Join(dir, "conf.d/tuning.conf"), []byte(tuning), 0o644))
	n.writeFile("postgresql.conf", fmt.Sprintf("data_directory = '%s'\ninclude_dir = 'conf.d'\n", n.dir))
	c.run(exec.Command("mv", "--target-directory", dir, filepath.Join(n.dir, "postgresql.conf"), filepath.Join(n.dir, "pg_hba.conf")))
}
