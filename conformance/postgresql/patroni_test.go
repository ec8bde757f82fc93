//go:build long

package postgresql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// patroni is three members with Patroni's default timing, synchronous replication and pg_rewind.
// One member of etcd serves them and is never killed, which favors Patroni.
type patroni struct {
	client
	memory string
	disks  []*nodes.Disk
	web    http.Client
}

const patroniConfig = `scope: bench
name: NODE%[1]d
etcd3: {host: "%[4]s"}
restapi: {listen: "%[2]s:8008", connect_address: "%[2]s:8008"}
bootstrap:
  initdb: [data-checksums, {locale: C.UTF-8}]
  pg_hba: [host all all 10.79.0.0/24 scram-sha-256, host replication all 10.79.0.0/24 scram-sha-256]
  dcs: {ttl: 30, loop_wait: 10, retry_timeout: 10, synchronous_mode: true, postgresql: {use_pg_rewind: true, parameters: {%[6]s}}}
postgresql:
  listen: "%[2]s:5432"
  connect_address: "%[2]s:5432"
  data_dir: %[5]s/data
  bin_dir: ` + debianPrograms + `
  pgpass: %[3]s/pgpass
  authentication:
    superuser: {username: postgres, password: bench}
    replication: {username: replicator, password: bench}
  parameters: {unix_socket_directories: ""}
watchdog: {mode: "off"}
`

func startPatroni(tb testing.TB) *patroni {
	tb.Helper()
	need.Programs(tb, "patroni", "etcd", "setpriv", "unshare")
	p := &patroni{memory: newMemory(tb, 4)}
	for i := range 3 {
		p.disks = append(p.disks, nodes.NewDataDisk(tb, p.dir(i)+"disk", fmt.Sprint("patroni", i)))
	}
	p.network = nodes.NewNetwork(tb, 3, 1)
	tb.Cleanup(p.running.Wait)
	p.password, p.dial = "bench", (&nodes.Node{Host: p.network.Hosts[0]}).DialContext
	p.web = http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: p.dial, DisableKeepAlives: true}}
	etcd := nodes.ClientAddress(0).String() + ":2379"
	err := errors.Join(os.Chmod(p.memory, 0o755), nodes.Command("", "chown", "-R", "postgres:", p.memory))
	if err == nil {
		err = p.spawn(3, "etcd", "--data-dir", p.dir(3)+"/data", "--listen-client-urls", "http://"+etcd, "--advertise-client-urls", "http://"+etcd)
	}
	if err != nil {
		tb.Fatal(err)
	}
	nodes.Wait(tb, func() error {
		_, failed := p.call(http.MethodGet, etcd+"/health", "")
		return failed
	})
	for i := range p.network.Hosts {
		config := fmt.Sprintf(patroniConfig, i+1, p.address(i), p.dir(i), etcd, p.disks[i].Dir, strings.ReplaceAll(strings.Join(benchSettings, ", "), "=", ": "))
		if err = errors.Join(os.WriteFile(p.dir(i)+"/patroni.yaml", []byte(config), 0o644), p.start(i)); err != nil {
			tb.Fatal(err)
		}
	}
	return p
}

func (p *patroni) dir(i int) string { return fmt.Sprint(p.memory, "/NODE", i+1) }

func (p *patroni) address(i int) string { return p.network.Hosts[i].Address(0).Addr().String() }

func (p *patroni) hosts() string { return p.address(0) + "," + p.address(1) + "," + p.address(2) }

func (p *patroni) member(i int) *rig.Member {
	return &rig.Member{Node: &nodes.Node{Host: p.network.Hosts[i]}}
}

// spawn runs a program as the account postgres on a host, or after the last host among the clients.
func (p *patroni) spawn(i int, argv ...string) error {
	log, err := os.OpenFile(filepath.Join(p.dir(i), "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	namespace, group := p.network.Clients, p.network.Hosts[0].Group
	if i < len(p.network.Hosts) {
		namespace, group = p.network.Hosts[i].Namespace, p.network.Hosts[i].Group
	}
	// The removal of the network ends all that is in the cgroups of its hosts.
	script := fmt.Sprintf(`echo $$ >%s/cgroup.procs; mount -t tmpfs shm /dev/shm; exec setpriv --reuid postgres --regid postgres --init-groups "$@"`, group)
	cmd := exec.Command("unshare", append([]string{"--ipc", "--mount", "sh", "-ec", script, "sh"}, argv...)...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = p.dir(i), []string{"PATH=/usr/bin:/bin", "HOME=" + p.dir(i)}, log, log
	if err = nodes.In(namespace, cmd.Start); err == nil {
		go cmd.Wait() // it is killed
	}
	return err
}

func (p *patroni) call(method, url, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(context.Background(), method, "http://"+url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := p.web.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, response.Status, answer)
	}
	return answer, err
}

func (p *patroni) start(i int) error { return p.spawn(i, "patroni", p.dir(i)+"/patroni.yaml") }

func (p *patroni) kill(i int) error {
	return errors.Join(p.network.Hosts[i].KillAll(), p.disks[i].LosePower())
}

func (p *patroni) switchover(from, to int) error {
	_, err := p.call(http.MethodPost, p.address(from)+":8008/switchover", fmt.Sprintf(`{"leader": "NODE%d", "candidate": "NODE%d"}`, from+1, to+1))
	return err
}

// commitOn tries the servers in turn, as a client with several hosts does.
func (p *patroni) commitOn(members ...int) error {
	var hosts []string
	for _, i := range members {
		hosts = append(hosts, p.address(i))
	}
	return p.probe(patience(), hosts...)
}

// whole waits until all three run on one timeline, two stream, and one is synchronous.
func (p *patroni) whole() (primary, standby int, err error) {
	err = poll(func() error {
		var cluster struct {
			Members []struct {
				Name, Role, State string
				Timeline          int
			}
		}
		answer, failed := p.call(http.MethodGet, p.address(0)+":8008/cluster", "")
		if failed = errors.Join(failed, json.Unmarshal(answer, &cluster)); failed != nil {
			return failed
		}
		roles := map[string]int{}
		for _, m := range cluster.Members {
			runs := m.State == "running" || m.State == "streaming"
			if runs && m.Timeline == cluster.Members[0].Timeline {
				roles[m.Role] = int(m.Name[len(m.Name)-1] - '1')
			}
		}
		if primary, standby = roles["leader"], roles["sync_standby"]; len(roles) != 3 {
			return fmt.Errorf("the members of Patroni are %s", answer)
		}
		return p.expect(p.address(primary), "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'", "2")
	})
	if err != nil {
		log, _ := os.ReadFile(p.dir(0) + "/log") // it only adds to the error
		err = fmt.Errorf("%w\n%s", err, log[max(0, len(log)-4000):])
	}
	return primary, standby, err
}
