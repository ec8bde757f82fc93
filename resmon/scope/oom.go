package scope

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

// oomWindow to twice as long after a kill, it no longer explains the death of a program.
const oomWindow = 5 * time.Second

// oomKills matches the deaths of programs with the kills of the kernel's out-of-memory killer. The
// kernel names its victim only in its log, which the service may not read. Scopes have no memory
// controller, so the counter is that of the whole service or machine.
type oomKills struct {
	file string // has the counter

	mu      sync.Mutex // guards what follows
	sampled uint64     // the counter at the last call of age
	settled uint64     // kills that were claimed, or are too old
}

func newOOMKills(file string) *oomKills {
	k := &oomKills{file: file}
	k.settled = k.count()
	return k
}

// oomCounterFile returns the narrowest counter that covers this process's cgroup.
func oomCounterFile() string {
	mount, errMount := unifiedMount()
	own, errOwn := ownCgroup()
	file := filepath.Join(mount, own, "memory.events")
	if _, err := os.Stat(file); err != nil || errMount != nil || errOwn != nil {
		return "/proc/vmstat"
	}
	return file
}

// count returns the counter, or 0 if it cannot be read.
func (k *oomKills) count() uint64 {
	text, _ := os.ReadFile(k.file)
	_, rest, _ := strings.Cut(string(text), "\noom_kill ")
	number, _, _ := strings.Cut(rest, "\n")
	n, _ := strconv.ParseUint(number, 10, 64)
	return n
}

// age forgets the kills from before its previous call.
func (k *oomKills) age() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.settled, k.sampled = max(k.settled, k.sampled), k.count()
}

// claim reports whether there is a recent kill that explains no other death.
func (k *oomKills) claim() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.count() <= k.settled {
		return false
	}
	k.settled++
	return true
}
