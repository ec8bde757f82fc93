package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"clusd/internal/host/docker"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// podman gives each new container an anonymous volume for each VOLUME of its image that no option
// replaces. Each volume holds one of the node's 2,048 locks, and no container starts once these are
// used up. So a stop removes the volumes, unless they may hold data that a user wants back.

// crashTime is the age below which a container that ends by itself has failed to start. Its volumes
// are removed whatever they hold, because such starts can be repeated without end.
const crashTime = time.Minute

// anonymousName matches the name of an anonymous volume.
var anonymousName = regexp.MustCompile(`[0-9a-f]{64}`)

// volume is a volume of podman.
type volume struct {
	source string // on the node
	target string // in the container
}

// lastRun describes the container that this instance has started last. It is never modified.
type lastRun struct {
	earlier map[string]string // the resource's containers before that start, by ID
	began   time.Time
	crashed bool
	volumes []volume
}

const volumeFormat = `{{range .Mounts}}{{printf "volume:%q%q%q" .Name .Source .Destination}}{{println}}{{end}}`

// parseVolumes parses the output for volumeFormat, skipping podman's warnings.
func parseVolumes(out string) (anonymous, named []volume) {
	for line := range strings.Lines(out) {
		var name string
		var v volume
		_, err := fmt.Sscanf(line, "volume:%q%q%q", &name, &v.source, &v.target)
		if err != nil || name == "" {
			continue
		}
		if anonymousName.FindString(name) == name {
			anonymous = append(anonymous, v)
		} else {
			named = append(named, v)
		}
	}
	return anonymous, named
}

// findVolumes records the anonymous volumes of a new container, and warns of all volumes that stay
// on the node. After an error, the stop keeps them.
func (c *container) findVolumes(ctx context.Context, earlier map[string]string) {
	out, _ := tool.Run(ctx, c.Env, "podman", "container", "inspect", "--format", volumeFormat, c.name)
	volumes, named := parseVolumes(out)
	c.last.Store(&lastRun{earlier: earlier, began: time.Now(), volumes: volumes})
	var targets []string
	for _, v := range volumes {
		targets = append(targets, v.target)
	}
	loss := "each restart or move"
	if len(volumes) == 0 {
		loss = "a move"
	}
	for _, v := range named {
		if (docker.Volume{Source: v.source}).OnNode() {
			targets = append(targets, v.target)
		}
	}
	if len(targets) == 0 {
		return
	}
	slices.Sort(targets)
	types.SetTrouble(c.Env, "volumes", types.Trouble{
		Kind: types.InDanger,
		Text: "its files in " + strings.Join(targets, " and ") + " are on no disk of the cluster, so " + loss + " leaves them behind",
		Advice: fmt.Sprintf("add --volume=DIRECTORY:%s to Options with a directory on such a disk, or --tmpfs=%[1]s if the files do not matter; "+
			"copy them with podman cp before you restart the resource", targets[0]),
	})
}

// noteExit records that the container has ended by itself.
func (c *container) noteExit() {
	if last := c.last.Load(); last != nil && time.Since(last.began) < crashTime {
		crashed := *last
		crashed.crashed = true
		c.last.CompareAndSwap(last, &crashed)
	}
}

// removal returns the arguments for podman that remove containers which have ended.
func (c *container) removal(ids ...string) []string {
	args := []string{"rm", "--force", "--ignore"}
	if c.volumesDisposable(ids) {
		args = append(args, "--volumes")
	}
	return append(args, ids...)
}

// volumesDisposable reports whether the anonymous volumes of containers are known to hold nothing
// of value. That is never so for a container of another host process or of an earlier release.
func (c *container) volumesDisposable(ids []string) bool {
	last := c.last.Load()
	borrows := func(option string) bool {
		return strings.HasPrefix(option, "--volumes-from") || anonymousName.MatchString(option)
	}
	isEarlier := func(id string) bool { _, found := last.earlier[id]; return found }
	switch {
	case last == nil, slices.ContainsFunc(ids, isEarlier), slices.ContainsFunc(c.properties.Texts("Options"), borrows):
		return false
	case last.crashed:
		return true
	}
	return len(last.volumes) > 0 && !slices.ContainsFunc(last.volumes, volume.mayHaveFiles)
}

func (v volume) mayHaveFiles() bool {
	dir, err := os.Open(v.source)
	if err != nil {
		return true
	}
	defer dir.Close() //nolint:errcheck // only read
	_, err = dir.Readdirnames(1)
	return !errors.Is(err, io.EOF)
}
