package types

import (
	"cmp"
	"os"
	"path/filepath"
	"time"

	"clusd/internal/host/atomicfile"
)

// WorkOutside names the DWORD property that overrides clusd's verdict on a service or a script.
// 0 says that all its work ends with its processes, and 1 that it does not.
const WorkOutside = "WorkOutside"

// judgedByClusd is the default of WorkOutside.
const judgedByClusd uint32 = 2

// workProperty describes WorkOutside.
var workProperty = Property{Name: WorkOutside, Format: DWORD, Default: judgedByClusd, Max: judgedByClusd}

// verdict says whether the work of a resource outlives its processes. sign is what shows that it
// does, or "".
func verdict(r Resource, sign string) Work {
	switch declared := r.Properties.Get(WorkOutside); {
	case declared == uint32(0):
		return Work{Reason: "WorkOutside is 0"}
	case declared == uint32(1):
		return Work{Outside: true, Reason: "WorkOutside is 1"}
	case sign != "":
		return Work{Outside: true, Reason: sign}
	}
	return Work{Reason: "nothing shows other work"}
}

// programVerdict is the verdict on a live resource that a script or an agent has started.
func programVerdict(r Resource, noProcess bool) Work {
	if noProcess {
		return verdict(r, "it runs without a process of its own")
	}
	return verdict(r, "")
}

// ReportWork reports the verdict on a resource that an agent has just started.
func ReportWork(env Env, r Resource) {
	empty, err := env.Scope().Empty()
	SetWork(env, programVerdict(r, empty || err != nil))
}

// bootRecordDir has an empty file for each resource whose outside work has not been stopped. A
// daemon such as dockerd may start that work again after a reboot.
const bootRecordDir = "/var/lib/clusd-work"

// bootRecord is the name of a file in bootRecordDir.
type bootRecord string

func (b bootRecord) path() string { return filepath.Join(bootRecordDir, string(b)) }

func (b bootRecord) exists() bool { return exists(b.path()) }

// keep writes the record so that it survives a power cut. A full disk must not cause an outage, so
// a failure is only reported.
func (b bootRecord) keep(env Env) {
	var trouble Trouble
	if err := b.write(); err != nil && os.Geteuid() == 0 { // only root starts system units and containers
		trouble = Trouble{
			Kind: InDanger, Text: "after a power cut, this node would not stop the resource's work: " + err.Error(),
			Advice: "make " + bootRecordDir + " writable",
		}
	}
	SetTrouble(env, "boot record", trouble)
}

func (b bootRecord) write() error {
	if b.exists() {
		return nil
	}
	if err := atomicfile.MkdirAll(bootRecordDir, 0o700); err != nil {
		return err
	}
	err := atomicfile.Write(b.path(), nil, 0o600)
	if err != nil {
		b.remove() // so that the next call tries again
	}
	return err
}

// remove ends the record. If that fails or is lost in a power cut, the stop only runs once more.
func (b bootRecord) remove() { _ = os.Remove(b.path()) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (r Resource) pendingTimeout() time.Duration {
	return cmp.Or(r.PendingTimeout, DefaultPendingTimeout)
}
