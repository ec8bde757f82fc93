//go:build system || long

package typetest_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// engines prepares a Docker and a podman that keep their files in the test's own /var/lib and /etc,
// and change only the test's own network.
const engines = `for dir in /srv /opt /etc/containers /etc/docker; do mount -t tmpfs tmpfs $dir; done
echo '{"default": [{"type": "insecureAcceptAnything"}]}' >/etc/containers/policy.json
printf '[storage]\ndriver="vfs"\ngraphroot="/var/lib/containers"\nrunroot="/run/containers"\n' >/etc/containers/storage.conf
cat >/etc/containers/containers.conf <<END
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
[network]
network_config_dir = "/etc/containers/networks"
[containers]
pids_limit = 0
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
END
echo '{"storage-driver": "vfs", "bridge": "none", "iptables": false, "ip-forward": false,
"exec-opts": ["native.cgroupdriver=cgroupfs"]}' >/run/daemon.json
systemctl start docker systemd-journald.socket systemd-journald
systemctl log-target journal
systemctl log-level info
mkdir -p /srv/image/bin /srv/log
cp /bin/busybox /srv/image/bin
ln -s busybox /srv/image/bin/sh
echo 'trap "busybox sleep 0.2; echo >/log/$1; exit" TERM; echo >/tmp/ready; busybox sleep 1000 & wait' >/srv/image/serve
mkdir /srv/image/tmp
tar -cC /srv/image . | docker import - localhost/app
tar -cC /srv/image . | podman import --quiet - localhost/app`

const detached = "Type=oneshot\nRemainAfterExit=yes\n"

// stackUnit returns the usual unit of a stack. DIR stands for the directory of the case.
func stackUnit(compose string) string {
	return detached + "WorkingDirectory=DIR\nExecStart=" + compose + " up -d\nExecStop=" + compose + " down\n"
}

// COMPOSE stands for a link to Compose, and PLUGIN for Docker's subcommand, where that is
// installed.
var composeCases = map[string]struct {
	lines string
	check func(composeCase)
}{
	"wrong-file":    {stackUnit("COMPOSE") + "ExecStop=touch DIR/later", composeCase.wrongFile},
	"no-variable":   {stackUnit("PLUGIN"), composeCase.noVariable},
	"moved":         {detached + "ExecStart=/bin/sh -c 'cd DIR && COMPOSE -p shop up -d'\nExecStop=/bin/sh -c 'cd DIR && COMPOSE -p shop down'", composeCase.moved},
	"no-program":    {stackUnit("COMPOSE -f a.yml"), composeCase.noProgram},
	"renamed":       {stackUnit("PLUGIN"), composeCase.renamedService},
	"kept":          {strings.Replace(stackUnit("COMPOSE"), " down", " stop", 1), composeCase.keptContainers},
	"foreground":    {"WorkingDirectory=DIR\nExecStart=COMPOSE up\nExecStop=COMPOSE down", composeCase.foreground},
	"rebooted":      {stackUnit("COMPOSE"), composeCase.rebootedStack},
	"standby":       {stackUnit("COMPOSE"), composeCase.startedByHand},
	"watched":       {stackUnit("COMPOSE"), composeCase.watched},
	"podman-stack":  {stackUnit("podman-compose"), composeCase.podman},
	"named":         {detached + "ExecStart=docker run -d --rm --network=none --name=%N localhost/app /bin/sh /serve\nExecStop=docker stop %N", composeCase.named},
	"script":        {detached + "ExecStart=DIR/run up -d\nExecStop=DIR/run down\n[Unit]\nAfter=docker.service", composeCase.script},
	"handover":      {detached + "ExecStart=systemctl start docker", composeCase.handover},
	"restarted":     {oneshot + "ExecStartPre=test ! -e DIR/no-start\nExecStop=test ! -e DIR/no-stop\n" + removeWork, composeCase.restartedByHand},
	"other-command": {stackUnit("COMPOSE") + "ExecStop=test -e DIR/go", composeCase.otherCommand},
}

// TestUnitCompose boots a systemd with Docker, and runs itself again in its namespaces.
func TestUnitCompose(t *testing.T) {
	if os.Getenv(booted) != "" {
		typetest.Until(t, "systemd has booted", func() (string, bool) { return state("test.target"), state("test.target") == "active" })
		shell(t, engines)
		for _, name := range slices.Sorted(maps.Keys(composeCases)) {
			t.Run(name, func(t *testing.T) { composeCases[name].check(newComposeCase(t, name)) })
		}
		return
	}
	need.Programs(t, "dockerd", "docker", "docker-compose", "podman", "podman-compose", "busybox")
	write(t, units+"/systemd-journald.socket", "[Unit]\nDefaultDependencies=no\n[Socket]\nListenDatagram=/run/systemd/journal/socket\nPassCredentials=yes\n")
	pid, group := startSystemd(t, map[string]string{
		"docker":           "Type=notify\nDelegate=yes\nKillMode=process\nExecStart=dockerd --config-file=/run/daemon.json",
		"systemd-journald": "Type=notify\nExecStartPre=mount -t tmpfs tmpfs /var/log\nExecStart=/lib/systemd/systemd-journald\nStandardOutput=null",
	})
	runBooted(t, pid, filepath.Join(group, "test"))
}

func shell(t *testing.T, script string) string {
	t.Helper()
	var complaints strings.Builder
	cmd := exec.Command("sh", "-euc", script)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, &complaints)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

type composeCase struct {
	stopCase
	dir      string
	words    *strings.Replacer
	env      troubles
	instance types.Instance
}

// newComposeCase installs the unit of a case, and a Compose file with one service.
func newComposeCase(t *testing.T, name string) composeCase {
	t.Helper()
	c := composeCase{stopCase: stopCase{t, name}, dir: "/srv/" + name, env: troubles{bySubject: map[string]types.Trouble{}}}
	link := "/srv/bin-" + name + "/docker-compose"
	plugin := link
	if exec.Command("docker", "compose", "version").Run() == nil {
		plugin = "docker compose"
	}
	c.words = strings.NewReplacer("DIR", c.dir, "COMPOSE ", link+" ", "PLUGIN", plugin)
	write(t, units+"/"+name+".service", "[Unit]\nDefaultDependencies=no\n[Service]\n"+c.words.Replace(composeCases[name].lines)+"\n")
	c.file("compose.yaml", c.service("web", ""))
	c.sh("mkdir " + filepath.Dir(link) + "; ln -s $(command -v docker-compose) " + link + "; systemctl daemon-reload")
	reg, err := registry()
	c.must(err)
	kind, err := reg.Find("Generic Service")
	c.must(err)
	c.instance, err = kind.Code.Open(c.env, types.Resource{Type: kind.Name, Properties: types.Properties{"ServiceName": name}})
	c.must(err)
	t.Cleanup(func() { shell(t, "systemctl start docker; docker ps --all --quiet | xargs -r docker rm --force") })
	return c
}

func (c composeCase) sh(script string) string {
	c.Helper()
	return shell(c.T, "cd "+c.dir+" 2>/dev/null || true\n"+c.words.Replace(script))
}

// service returns a service that needs a moment after SIGTERM, and then writes a file to /srv/log.
func (c composeCase) service(name, more string) string {
	const text = "  %s: {image: localhost/app, network_mode: none, command: [/bin/sh, /serve, %s-%[1]s], volumes: ['/srv/log:/log'%[3]s}\n"
	if !strings.Contains(more, "]") {
		more = "]" + more
	}
	return fmt.Sprintf(text, name, c.unit, more)
}

func (c composeCase) file(name, services string) {
	write(c.T, filepath.Join(c.dir, name), "services:\n"+services)
}

func (c composeCase) start() {
	c.Helper()
	c.must(c.instance.Online(c.Context()))
}

// running returns the project and the service of each container of Docker that runs.
func (c composeCase) running() string {
	c.Helper()
	return c.sh(`docker ps --format '{{.Label "com.docker.compose.project"}}/{{.Label "com.docker.compose.service"}}' | sort`)
}

// wantStop checks that an orderly stop is proved, gives the service web its grace, and leaves only
// the given containers running.
func (c composeCase) wantStop(left string) {
	c.Helper()
	c.must(c.fresh().Offline(c.within(typetest.Patience)))
	if got := c.running(); got != left {
		c.Errorf("these containers run: %q, want %q", got, left)
	}
	c.sh("rm /srv/log/" + c.unit + "-web; test ! -e /var/lib/clusd-work/" + c.unit + ".service.stack")
	c.wantActive(false)
}

func (c composeCase) troubles() (all string) {
	for _, t := range c.env.bySubject {
		all += t.Text
	}
	return all
}

// wantTrouble polls until the resource has a trouble.
func (c composeCase) wantTrouble(text string) {
	c.Helper()
	typetest.Until(c.T, "it reports "+text, func() (string, bool) {
		c.must(c.instance.LooksAlive(c.Context()))
		return c.troubles(), strings.Contains(c.troubles(), text)
	})
}

// wrongFile also runs two other projects: one in the same directory, and one with the same name.
func (c composeCase) wrongFile() {
	c.file("../other/wrong-file/compose.yaml", c.service("twin", ""))
	c.file("test.yaml", c.service("test", ""))
	c.sh("COMPOSE -p test -f test.yaml up -d; cd ../other/wrong-file; COMPOSE up -d")
	c.start()
	c.file("compose.yaml", "\t- oops")
	c.wantStop("test/test wrong-file/twin")
	c.sh(`test -e later; test "$(docker ps --all --quiet | wc -l)" = 2`)

	if c.fresh().Online(c.Context()) == nil {
		c.Fatal("it has started")
	}
	c.terminate()
}

// noVariable loses the file that also has the project's name. The default name is another
// project's.
func (c composeCase) noVariable() {
	c.file("compose.yaml", c.service("web", ", hostname: '${HOST:?}'"))
	c.sh("HOST=a COMPOSE up -d; printf 'HOST=b\nCOMPOSE_PROJECT_NAME=blue\n' >.env")
	c.start()
	c.sh("rm .env")
	c.must(c.instance.IsAlive(c.Context()))
	c.must(c.fresh().Terminate(c.within(typetest.Patience)))
	if got := c.running(); got != "no-variable/web" {
		c.Errorf("these containers run: %q", got)
	}
}

func (c composeCase) moved() {
	c.start()
	c.sh("mv DIR DIR.old")
	c.wantStop("")
}

// noProgram also runs a stack from another file in its directory, which Compose gives the same
// name.
func (c composeCase) noProgram() {
	c.file("a.yml", c.service("web", ""))
	c.file("b.yml", c.service("mail", ""))
	c.sh("COMPOSE -f b.yml up -d")
	c.start()
	c.sh("rm /srv/bin-no-program/docker-compose")
	c.wantStop("no-program/mail")
}

func (c composeCase) renamedService() {
	c.start()
	c.file("compose.yaml", c.service("site", ""))
	c.must(c.instance.IsAlive(c.Context()))
	c.wantStop("")
}

// keptContainers has a unit that does not remove its containers. Docker must not start them again.
func (c composeCase) keptContainers() {
	c.file("compose.yaml", c.service("web", ", restart: always"))
	c.start()
	c.wantTrouble("a restart policy starts a second copy of kept")
	c.wantStop("")
	if got := c.sh("systemctl restart docker; docker ps --all --format '{{.State}}'"); got != "exited" {
		c.Errorf("after a start of Docker, the container is %q", got)
	}
}

func (c composeCase) foreground() {
	c.start()
	typetest.Until(c.T, "clusd has seen the stack", func() (string, bool) {
		c.must(c.instance.LooksAlive(c.Context()))
		_, err := os.Stat("/var/lib/clusd-work/foreground.service.stack")
		return "", err == nil && c.running() != ""
	})
	c.file("compose.yaml", "\t- oops")
	c.sh("systemctl kill --signal=KILL foreground")
	c.await("ActiveState", "failed")
	c.wantStop("")
}

// rebootedStack has its files on a disk that another node has taken over.
func (c composeCase) rebootedStack() {
	c.file("compose.yaml", c.service("web", ", restart: always"))
	c.sh("echo COMPOSE_PROJECT_NAME=green >.env")
	c.powerCut()
	c.sh("systemctl stop docker; rm -r DIR /srv/log/rebooted-web")
	c.wantActive(false)
	c.terminate()
	c.sh("systemctl start docker")
	c.wantActive(true)
	c.wantStop("")
}

func (c composeCase) startedByHand() {
	c.sh("COMPOSE run -d web")
	c.wantActive(false)
	c.sh("COMPOSE up -d")
	c.wantActive(true)
	c.wantStop("standby/web") // the job
}

func (c composeCase) watched() {
	const job = "  job: {image: localhost/app, network_mode: none, command: [/bin/sh, -c, 'true']}\n"
	c.file("compose.yaml", c.service("web", ", 'data:/data']")+c.service("worker", "")+job+"volumes: {data: {}}")
	c.start()
	c.must(c.instance.IsAlive(c.Context()))
	if got := c.troubles(); got != "" {
		c.Errorf("a healthy stack has the trouble %q", got)
	}
	c.sh("COMPOSE exec -T web /bin/sh -c 'echo >/data/file'")
	c.must(c.instance.IsAlive(c.Context()))
	c.wantTrouble(":/data are on no disk")
	c.sh("docker kill $(docker ps --quiet --filter name=worker)")
	c.wantTrouble("has exited with status 137 in its first minute")
	c.sh("COMPOSE pause")
	c.must(c.instance.IsAlive(c.Context()))
	c.sh("COMPOSE unpause; COMPOSE down")
	if err := c.instance.LooksAlive(c.Context()); err == nil || !strings.Contains(err.Error(), "no container of watched.service runs") {
		c.Errorf("LooksAlive returns %v", err)
	}
	c.file("compose.yaml", "\t- oops")
	c.wantStop("")
}

func (c composeCase) podman() {
	c.sh("sed -i 's/network_mode: none,//' compose.yaml") // podman-compose 1.0.3 cannot do without a network
	c.start()
	c.file("compose.yaml", "\t- oops")
	c.wantStop("")
	c.sh(`test -z "$(podman ps --all --quiet)"`)
}

// named has a stop command that fails when its container is gone.
func (c composeCase) named() {
	c.start()
	c.sh("docker rm --force named")
	c.terminate()
}

func (c composeCase) script() {
	write(c.T, c.dir+"/run", "#!/bin/sh\ncd "+c.dir+" && exec docker-compose \"$@\"\n")
	c.sh("chmod +x run")
	c.start()
	c.wantTrouble("cannot tell the containers of script.service")
	c.wantStop("")
}

func (c composeCase) handover() {
	c.start()
	c.wantTrouble("has no stop command that must succeed")
	c.terminate()
}

// restartedByHand checks that a failed start ends the work only if the stop before it has
// succeeded.
func (c composeCase) restartedByHand() {
	c.start()
	c.sh("touch no-start; ! systemctl restart restarted; journalctl --sync")
	c.terminate()
	c.sh("rm no-start")
	c.start()
	c.sh("touch no-start no-stop; ! systemctl restart restarted; journalctl --sync")
	if c.fresh().Terminate(c.Context()) == nil {
		c.Fatal("a failed start proves the stop")
	}
	c.sh("rm no-stop")
	c.terminate()
}

// otherCommand checks that the end of the containers excuses no other stop command.
func (c composeCase) otherCommand() {
	c.start()
	c.file("compose.yaml", "\t- oops")
	if err := c.fresh().Offline(c.Context()); err == nil || !strings.Contains(err.Error(), "test has failed") {
		c.Fatalf("Offline returns %v", err)
	}
	c.sh("touch go")
	c.wantStop("")
}
