//go:build system || long

package systemd

import (
	"strings"
	"testing"
)

// The usual mistakes with a first container either work or are explained.
func TestContainerMistakes(t *testing.T) {
	c := start(t, 1)
	m := c.Hosts[0]
	says := func(script, want string) {
		t.Helper()
		if out, _ := m.Run("exec 2>&1\n" + script); !strings.Contains(out, want) {
			t.Errorf("%s: want %q in:\n%s", script, want, out)
		}
	}
	c.addGroup(t, m, "app", "Container", "Name=app Image=localhost/busybox StopTimeout=1 "+
		"Command='/bin/busybox sleep 9999' Options='--network=none,-e A=b c,-v=/tmp:/data'")
	says("clusctl resource set app Options='-p 80:80 --volume=/a:/b'", "-p=80:80,--volume=/a:/b")

	says("clusctl validate -o json", "on NODE1: the image localhost/busybox is missing")
	m.Must(t, imageScript)
	says("clusctl validate", "present on every possible owner")

	m.Must(t, "clusctl group online app --wait")
	says("podman exec app /bin/sh -c 'test -d /data && echo $A.'", "b c.")
	m.Must(t, "clusctl group offline app --wait --yes")

	// An entrypoint gets a lone item as one argument.
	m.Must(t, `tar -cC /tmp/image . | podman import --quiet --change 'ENTRYPOINT ["/bin/sh","-c"]' - localhost/shell
clusctl resource set app Image=localhost/shell Command='busybox seq 500; echo error $((6*7)); exit 3'
clusctl resource set app RestartAction=0
clusctl group online app`)
	m.Await(t, "clusctl why app", `(?s)exit status 3.*error 42`)
	m.Await(t, "echo left: $(podman ps --all --quiet).", `left: \.`)
	m.Await(t, "clusctl resource logs app", `error 42`)
	says("echo $(clusctl resource logs app | grep -c container) lines", "100 lines")
}
