//go:build system || long

package twin

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"clusd/conformance/nodes"
)

// slipTime is how long a slip lasts until it is taken back. The cluster checks twice in that time.
const slipTime = 12 * time.Second

// chore is a job of an administrator, or a mishap.
type chore struct {
	do      func(r *round, workload string)
	targets bool // it needs the name of a workload
}

var chores = map[string]chore{
	"restart":        everywhere("systemctl restart " + units),
	"reload":         everywhere("systemctl reload-or-restart nginx; systemctl reload docker"),
	"enable":         everywhere("systemctl enable --now " + units),
	"disable":        everywhere("systemctl disable " + units),
	"daemon-reload":  everywhere("systemctl daemon-reload"),
	"daemon-reexec":  everywhere("systemctl daemon-reexec"),
	"restart-docker": everywhere("systemctl restart docker"),

	"reinstall-nginx":   reinstall("nginx-common nginx", "nginx"),
	"reinstall-mariadb": reinstall("mariadb-server", "mariadb"),
	"reinstall-docker":  reinstall("containerd docker.io"),
	"reinstall-podman":  reinstall("podman"),
	"upgrade-mariadb":   upgrade("mariadb-server", "mariadb"),
	"upgrade-postfix":   upgrade("postfix", "postfix"),
	"upgrade-redis":     upgrade("redis-server", "redis"),

	"wrong-unit":            slip(breakUnits, repairUnits),
	"wrong-config":          slip(breakConfigs+"systemctl reload nginx || true", repairConfigs+"systemctl try-reload-or-restart nginx"),
	"wrong-config-restart":  {do: (*round).restartWithWrongConfig},
	"script-not-executable": slip("chmod -x /opt/app/script", "chmod +x /opt/app/script"),
	"database-away":         {do: (*round).takeDatabaseAway},
	"full-disk":             {do: (*round).fillDisks},

	"reboot":         {(*round).reboot, true},
	"power-cut":      {(*round).cutPower, true},
	"cut-off":        {(*round).cutOff, true},
	"blackout":       {do: (*round).blackOut},
	"rotate-logs":    everywhere("logrotate --force /etc/logrotate.d/nginx /etc/logrotate.d/mariadb; journalctl --rotate"),
	"hang-up":        signal(syscall.SIGHUP),
	"terminate":      signal(syscall.SIGTERM),
	"kill":           signal(syscall.SIGKILL),
	"hang-up-clusd":  {do: func(r *round, _ string) { r.run("systemctl kill --kill-who=main --signal=HUP clusd", r.cluster...) }},
	"close-terminal": {(*round).closeTerminal, true},
	// The slower checks of the cluster run during this chore.
	"wait": {do: func(*round, string) { time.Sleep(time.Minute) }},
}

const (
	breakUnits = `for unit in ` + services + `; do
mkdir -p /etc/systemd/system/$unit.service.d
printf '[Service]\nType=simple\nExecStart=/bin/true\n' >/etc/systemd/system/$unit.service.d/slip.conf
done
systemctl daemon-reload`
	repairUnits = "rm /etc/systemd/system/*.service.d/slip.conf; systemctl daemon-reload"

	configs       = "/etc/nginx/nginx.conf /etc/mysql/mariadb.conf.d/99-test.cnf /opt/*/compose.yaml"
	breakConfigs  = "sed -i '$a slip' " + configs + "\n"
	repairConfigs = "sed -i '/^slip$/d' " + configs + "\n"
)

func everywhere(script string) chore {
	return chore{do: func(r *round, _ string) { r.run(script, r.Hosts...) }}
}

// reinstall runs the scripts prerm, preinst and postinst of packages, as an upgrade does. They
// belong to the given workloads.
func reinstall(packages string, owners ...string) chore {
	return chore{do: func(r *round, _ string) {
		r.watcher.each(func(name string, e *episode) { e.upgraded = slices.Contains(owners, name) })
		r.run("dpkg-reconfigure --frontend=noninteractive "+packages, r.Hosts...)
	}}
}

// upgrade installs a workload's package again, on its node and on the twin.
func upgrade(pkg, workload string) chore {
	return chore{do: func(r *round, _ string) {
		r.watcher.each(func(name string, e *episode) { e.upgraded = name == workload })
		r.run(fmt.Sprintf("/opt/app/upgrade %s %.0f", pkg, slipTime.Seconds()), r.owner(workload), r.twin)
	}}
}

func slip(script, repair string) chore {
	return chore{do: func(r *round, _ string) {
		r.run(script, r.Hosts...)
		time.Sleep(slipTime)
		r.run(repair, r.Hosts...)
	}}
}

func (r *round) restartWithWrongConfig(string) {
	r.watcher.each(func(name string, e *episode) { e.restartAsked = name == "compose" || name == "restarting" })
	slip(breakConfigs+"systemctl restart "+units+" || true", repairConfigs+"systemctl restart "+units).do(r, "")
	// The stacks answer until the cluster repeats their stop, which belongs to this chore.
	r.must(nodes.Poll(r.t.Context(), nodes.Patience, r.checkStatus))
}

// signal sends a signal to the oldest process of a workload and of its twin.
func signal(number syscall.Signal) chore {
	return chore{targets: true, do: func(r *round, workload string) {
		load, _ := find(workload)
		if load.onDemand {
			// The twin keeps its socket after a crash. The cluster restarts the whole resource.
			r.watcher.each(func(name string, e *episode) { e.restartAsked = name == workload })
		}
		for _, m := range r.Hosts {
			pid := look(m).process(load.process).id
			if pid == 0 {
				continue
			}
			if err := syscall.Kill(pid, number); !errors.Is(err, syscall.ESRCH) { // it may have been idle
				r.must(err)
			}
		}
		time.Sleep(3 * time.Second) // so that the twin's unit has noticed it before it is started
	}}
}

func (r *round) takeDatabaseAway(string) {
	r.stopDatabase()
	time.Sleep(time.Minute)
	r.startDatabase()
}

func (r *round) fillDisks(string) {
	for _, m := range r.Hosts {
		undo, err := m.FillDisk()
		r.must(err)
		defer func() { r.must(undo()) }()
	}
	time.Sleep(2 * slipTime)
}

// closeTerminal restarts a workload from a terminal that closes before the command has ended.
func (r *round) closeTerminal(workload string) {
	const closed = "timeout --signal=HUP 0.3 %s || test $? = 124"
	load, _ := find(workload)
	r.run(fmt.Sprintf(closed, "systemctl restart "+load.unit()), r.twin)
	r.run(fmt.Sprintf(closed, "clusctl resource restart --yes --wait "+workload), r.cluster[0])
}

// owner returns the node that runs a workload. For one that has failed, any node will do.
func (r *round) owner(workload string) *nodes.Machine {
	load, _ := find(workload)
	i := slices.IndexFunc(r.cluster, func(m *nodes.Machine) bool { return look(m).copyOf(load).id != 0 })
	return r.cluster[max(i, 0)]
}

// switchOff switches off some nodes and the twin.
func (r *round) switchOff(how func(*nodes.Machine) error, hit ...*nodes.Machine) {
	r.watcher.each(func(_ string, e *episode) {
		for _, m := range hit {
			e.hit = append(e.hit, m.Name)
		}
	})
	r.must(onEach(slices.Concat(hit, []*nodes.Machine{r.twin}), how))
}

// boot boots machines, and waits until clusd runs on the nodes among them.
func (r *round) boot(machines ...*nodes.Machine) {
	r.must(onEach(machines, func(m *nodes.Machine) error {
		if err := m.Boot(); err != nil || m == r.twin {
			return err
		}
		return nodes.Poll(r.t.Context(), nodes.Patience, func() error {
			_, err := m.Run("systemctl is-active clusd")
			return err
		})
	}))
}

func (r *round) reboot(workload string) {
	owner := r.owner(workload)
	r.switchOff(func(m *nodes.Machine) error { return m.ShutDown(nodes.Patience) }, owner)
	r.boot(owner, r.twin)
}

// cutPower boots the twin at once, and the workload's node only after the failover.
func (r *round) cutPower(workload string) {
	owner := r.owner(workload)
	r.switchOff((*nodes.Machine).CutPower, owner)
	r.boot(r.twin)
	r.await(func(e *episode) bool { return e.last().answers && len(e.last().copies) > 0 })
	r.boot(owner)
}

// cutOff cuts the workload's node off from the others, and reconnects it after the failover.
func (r *round) cutOff(workload string) {
	owner := r.owner(workload)
	r.watcher.each(func(_ string, e *episode) { e.cutOff = owner.Name })
	r.must(owner.CutOff())
	r.await(func(e *episode) bool {
		others := maps.Clone(e.last().copies)
		delete(others, owner.Name)
		return e.last().answers && len(others) > 0
	})
	r.must(r.Network.Heal())
	r.must(nodes.Poll(r.t.Context(), nodes.Patience, func() error {
		_, err := owner.Run("clusctl node list | grep -iE '^" + owner.Name + " +Up'")
		return err
	}))
}

func (r *round) blackOut(string) {
	r.switchOff((*nodes.Machine).CutPower, r.cluster...)
	r.boot(r.Hosts...)
}

// step is a chore with its workload, if it needs one.
type step struct {
	chore
	name, workload string
}

func (s step) String() string { return strings.TrimSpace(s.name + " " + s.workload) }

// parse reads a sequence such as "restart; power-cut nginx".
func parse(sequence string) (steps []step, err error) {
	for text := range strings.SplitSeq(sequence, ";") {
		name, target, _ := strings.Cut(strings.TrimSpace(text), " ")
		c, known := chores[name]
		_, isWorkload := find(target)
		switch {
		case !known:
			return nil, fmt.Errorf("unknown chore %q: the chores are %v", name, slices.Sorted(maps.Keys(chores)))
		case c.targets && !isWorkload:
			return nil, fmt.Errorf("the chore %s needs the name of a workload, not %q", name, target)
		case !c.targets && target != "":
			return nil, fmt.Errorf("the chore %s takes no workload", name)
		}
		steps = append(steps, step{c, name, target})
	}
	return steps, nil
}
