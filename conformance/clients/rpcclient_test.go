//go:build system || long

package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// rpcclient runs one command over a binding.
func rpcclient(t *testing.T, binding, login, command string) (string, error) {
	t.Helper()
	return output(t, "/usr/bin/rpcclient", "--configfile=/dev/null", binding, "-U", login, "-c", command)
}

func TestRPCClient(t *testing.T) {
	tests := []struct {
		command string
		want    []string
	}{
		{"clusapi_open_cluster", []string{"successfully opened cluster", "successfully closed cluster"}},
		{"clusapi_get_cluster_name", []string{"ClusterName: " + clusterName, "NodeName: " + nodeName}},
		{"clusapi_get_cluster_version", []string{"WERR_CALL_NOT_IMPLEMENTED"}}, // as [MS-CMRP] 3.1.4.2.5 demands of v3
		{"clusapi_get_cluster_version2", []string{"rpc_status: WERR_OK"}},
		{"clusapi_create_enum 1", []string{"rpc_status: WERR_OK"}}, // rpcclient prints only the status
	}
	for _, security := range []string{"ntlm", "spnego"} {
		for _, tt := range tests {
			t.Run(security+"/"+tt.command, func(t *testing.T) {
				t.Parallel()
				out, err := rpcclient(t, demo.binding("seal", security), user+"%"+password, tt.command)
				if refused := strings.HasPrefix(tt.want[0], "WERR"); (err != nil) != refused {
					t.Fatalf("%v\n%s", err, out)
				}
				wantLines(t, out, tt.want...)
			})
		}
	}
}

// v3 demands privacy ([MS-CMRP] 2.1).
func TestRPCClientWeakLevels(t *testing.T) {
	for _, options := range [][]string{{"sign", "ntlm"}, {"sign", "spnego"}, {"connect", "ntlm"}, {"packet", "spnego"}} {
		t.Run(strings.Join(options, ","), func(t *testing.T) {
			t.Parallel()
			out, err := rpcclient(t, demo.binding(options...), user+"%"+password, "clusapi_get_cluster_name")
			if err == nil {
				t.Errorf("served:\n%s", out)
			}
			wantLines(t, out, "WERR_ACCESS_DENIED")
		})
	}
}

// A client with a bad logon gets only "access denied". The node's log gives the reason.
func TestRPCClientBadLogins(t *testing.T) {
	for name, tt := range map[string]struct{ login, reason string }{
		"wrong password": {user + "%wrong", `logon of \\"admin\\", .* failed: wrong password`},
		"unknown user":   {"nobody%" + password, `logon of \\"nobody\\", .* failed: unknown user`},
		"no password":    {user + "%", `logon of \\"admin\\", .* failed: wrong password`},
		"anonymous":      {"%", `logon of \\"\\", .* failed: `},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, security := range []string{"ntlm", "spnego"} {
				out, err := rpcclient(t, demo.binding("seal", security), tt.login, "clusapi_get_cluster_name")
				if err == nil || strings.Contains(out, clusterName) {
					t.Errorf("%s: let in:\n%s", security, out)
				}
				if !strings.Contains(out, "_ACCESS_DENIED") && !strings.Contains(out, "NT_STATUS_LOGON_FAILURE") {
					t.Errorf("%s: the output lacks the error:\n%s", security, out)
				}
			}
			log, err := os.ReadFile(filepath.Join(demo.dir, "node1", "clusd.log"))
			if err != nil {
				t.Fatal(err)
			}
			if !regexp.MustCompile(tt.reason).Match(log) {
				t.Errorf("the log has no line that matches %s", tt.reason)
			}
		})
	}
}

// User names and passwords may contain any Unicode letters.
func TestRPCClientAccount(t *testing.T) {
	const name, secret = "Jürgen", "Größe-πß"
	config := filepath.Join(demo.dir, "node1", "clusd.yaml")
	add := exec.CommandContext(t.Context(), demo.cmd.Path, "user", "add", "--config", config, name)
	add.Stdin = strings.NewReader(secret + "\n")
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, login := range []string{name, strings.ToUpper(name), `WORKGROUP\` + name} {
		for _, security := range []string{"ntlm", "spnego"} {
			out, err := rpcclient(t, demo.binding("seal", security), login+"%"+secret, "clusapi_get_cluster_name")
			if err != nil {
				t.Errorf("%s, %s: %v\n%s", login, security, err, out)
			}
			wantLines(t, out, "ClusterName: "+clusterName)
		}
	}
	if out, err := output(t, demo.cmd.Path, "user", "rm", "--config", config, name); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if out, err := rpcclient(t, demo.binding("seal"), name+"%"+secret, "clusapi_get_cluster_name"); err == nil {
		t.Errorf("a deleted account can log on:\n%s", out)
	}
}
