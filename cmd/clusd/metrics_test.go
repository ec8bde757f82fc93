//go:build system || long

package main

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/testnode"
)

// A node serves the metrics that alerts and dashboards are made of, with values.
func TestMetricsServed(t *testing.T) {
	address := testnode.Address(10)
	startDev(t, "--addr", address)
	get := func(path string) string {
		t.Helper()
		resp, err := http.Get("http://" + address + ":3345" + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v\n%s", path, resp.Status, err, text)
		}
		return string(text)
	}
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for _, want := range []string{
		`clusd_run_lease_seconds (0\.\d*[1-9]|[1-9])\S*`, `clusd_raft_term [1-9]\d*`, `clusd_group_owner{group="Cluster Group",node="NODE1"} 1`,
		`clusd_interface_state{interface="[^"]+",state="Up"} 1`, `clusd_network_state{network="Cluster Network 1",state="Up"} 1`,
		`clusd_store_damaged 0`, `clusd_store_repairs_total 0`,
		`clusd_resources_suspended \d+`, `clusd_suspensions_total \d+`, `clusd_suspended_seconds_total \S+`,
		`clusd_backup_interval_seconds 86400`, `clusd_backup_last_success_timestamp_seconds 0`,
		`clusd_metrics_errors 0`,
	} {
		re := regexp.MustCompile(`(?m)^` + want + `$`)
		text := get("/metrics")
		for limit := time.Now().Add(time.Minute); !re.MatchString(text) && time.Now().Before(limit); text = get("/metrics") {
			<-tick.C
		}
		if !re.MatchString(text) {
			t.Errorf("no line is %s:\n%s", want, text)
		}
	}
	if text := get("/healthz"); !strings.HasPrefix(text, `{"healthy":true,"ready":true,`) {
		t.Errorf("/healthz says %s", text)
	}
}
