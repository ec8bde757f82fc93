// Command example is a resource type written with package sdk. An "Example Beacon" is a file that
// exists only on the node where the resource is online. The file outlives the process that wrote
// it, so Terminate and Active check the file instead of relying on memory.
package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"clusd/resmon/sdk"
	"clusd/resmon/types"
)

// version is set at build time, to demonstrate upgrades.
var version = "development"

func main() {
	sdk.Main(sdk.Kind{
		Info: sdk.Info{
			Name: "Example Beacon", DisplayName: "Beacon (an example)", Version: version,
			LooksAlive: 5 * time.Second, IsAlive: time.Minute,
			Properties: []sdk.Property{
				types.Must("Path"), types.Text("Content"), types.Shown(types.Text("LitBy")),
			},
			Check: check,
		},
		Open: func(env sdk.Env, r sdk.Resource) (sdk.Instance, error) { return &beacon{env, r}, nil },
		Control: func(_ context.Context, code uint32, _ []byte) ([]byte, uint32) {
			if code == controlVersion {
				return []byte(version), 0
			}
			return nil, 1
		},
	})
}

// Control codes in the user range ([MS-CMRP] 2.2.2.1: 0x00200000 is CLUSCTL_CONTROL_USER): one for
// the type and one for a resource.
const (
	controlVersion = 0x02200001
	controlContent = 0x01200001
)

func check(p sdk.Properties) error {
	if path := p.Text("Path"); path != "" && !filepath.IsAbs(path) {
		return fmt.Errorf("property Path: %q is not an absolute path", path)
	}
	return nil
}

// beacon is one resource.
type beacon struct {
	env sdk.Env
	r   sdk.Resource
}

func (b *beacon) path() string { return b.r.Properties.Text("Path") }

// mine returns the first line of the file, which identifies its owner.
func (b *beacon) mine() string { return b.r.ID + "\n" }

func (b *beacon) Online(context.Context) error {
	b.env.Progress("lighting")
	f, err := os.OpenFile(b.path(), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(b.mine() + b.r.Properties.Text("Content"))
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	b.env.Publish(sdk.Properties{"LitBy": version})
	b.env.Status("burns at "+b.path(), 0)
	return nil
}

func (b *beacon) Offline(ctx context.Context) error { return b.Terminate(ctx) }

// Terminate removes the file if it belongs to this resource.
func (b *beacon) Terminate(ctx context.Context) error {
	burns, err := b.Active(ctx)
	if err != nil || !burns {
		return err
	}
	return os.Remove(b.path())
}

func (b *beacon) LooksAlive(context.Context) error {
	_, err := os.Stat(b.path())
	return err
}

func (b *beacon) IsAlive(ctx context.Context) error {
	burns, err := b.Active(ctx)
	if err == nil && !burns {
		err = fmt.Errorf("%s is missing or belongs to another resource", b.path())
	}
	return err
}

func (b *beacon) Active(context.Context) (bool, error) {
	text, err := os.ReadFile(b.path())
	if errors.Is(err, fs.ErrNotExist) || b.path() == "" {
		return false, nil
	}
	return len(text) >= len(b.mine()) && string(text[:len(b.mine())]) == b.mine(), err
}

func (b *beacon) Close() error { return nil }

func (b *beacon) Control(_ context.Context, code uint32, in []byte) ([]byte, uint32) {
	if code == controlContent {
		return append([]byte(b.r.Properties.Text("Content")), in...), 0
	}
	return nil, 1
}
