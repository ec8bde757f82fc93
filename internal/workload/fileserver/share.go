package fileserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"clusd/internal/api/fileserver"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// shareType implements File Share: a share in the registry of the File Server that it depends on,
// or of the node's own Samba.
type shareType struct{}

// share is one resource.
type share struct {
	env      types.Env
	resource types.Resource
	access   access
	netFails tool.Symptom
}

func (shareType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	s := &share{env: env, resource: r}
	s.access.known, _ = r.Properties.Get(permissions).([]byte)
	return s, nil
}

// checkShare validates the properties of a share.
func checkShare(p types.Properties) error {
	name := p.Text("ShareName")
	if utf8.RuneCountInString(name) > 80 || strings.ContainsAny(name, `%<>*?|/\+=;:",[]`) || slices.Contains([]string{"global", "homes", "printers"}, strings.ToLower(name)) {
		return fmt.Errorf("property ShareName: %q is not a valid share name: at most 80 characters, none of %%<>*?|/\\+=;:\",[], and not global, homes or printers", name)
	}
	if strings.HasPrefix(name, "-") {
		return fmt.Errorf("property ShareName: %q begins with a hyphen", name)
	}
	if err := cmp.Or(checkSambaValue(p, "ShareName"), tool.CheckAbsolute(p, "Path"), checkSambaValue(p, "Path")); err != nil {
		return err
	}
	if slices.Contains(strings.Split(p.Text("Path"), "/"), fileserver.StateDir) {
		return fmt.Errorf("property Path: %s holds the passwords of a file server", fileserver.StateDir)
	}
	for _, o := range p.Texts("Options") {
		if err := sambaOption(o); err != nil {
			return fmt.Errorf("property Options: %w", err)
		}
	}
	if b, _ := p.Get(permissions).([]byte); len(b) > 0 && !isDescriptor(b) {
		return fmt.Errorf("property %s: is not a self-relative security descriptor", permissions)
	}
	return nil
}

// ownConfig is the configuration of the node's own Samba.
const ownConfig = "/etc/samba/smb.conf"

// config returns the configuration file of this share's server.
func (s *share) config() string {
	for _, p := range s.resource.Providers {
		if strings.EqualFold(p.Type, "File Server") {
			return configOf(p.ID)
		}
	}
	return ownConfig
}

// net runs "net conf", Samba's tool for registry shares.
func (s *share) net(ctx context.Context, args ...string) (string, error) {
	config := s.config()
	if _, err := os.Stat(config); err != nil {
		return "", fmt.Errorf("%w: %w", errNoServer, err)
	}
	return tool.Run(ctx, s.env, "net", append([]string{"-s", config, "--", "conf"}, args...)...) // a remark may begin with a hyphen
}

// errNoServer reports that there is no Samba server, and so no share.
var errNoServer = errors.New("no Samba is configured: make the share depend on a resource of the type File Server, or install samba")

func (s *share) name() string { return s.resource.Properties.Text("ShareName") }

// Online adds the share. A share that fails does not keep its server waiting.
func (s *share) Online(ctx context.Context) error {
	s.netFails.Reset()
	err := s.add(ctx)
	unserved := s.arrive(ctx, err == nil)
	return errors.Join(err, unserved)
}

func (s *share) add(ctx context.Context) error {
	p := s.resource.Properties
	path := p.Text("Path")
	if err := s.createDirectory(path); err != nil {
		return fmt.Errorf("property Path: create %s: %w", path, err)
	}
	if d, err := os.Stat(path); err != nil || !d.IsDir() {
		return fmt.Errorf("property Path: %s is not a directory on this node: make the share depend on the disk that has it", path)
	}
	if err := s.served(ctx); err != nil {
		return err
	}
	there, ours, err := s.find(ctx)
	switch {
	case err != nil:
		return err
	case there && !ours:
		return fmt.Errorf("property ShareName: the server already has a share %s, which this resource did not create", s.name())
	}
	if err = s.writeMarker(ctx); err != nil {
		return err
	}
	if there { // left by an interrupted run; its permissions are stale
		if _, err := s.net(ctx, "delshare", s.name()); err != nil {
			return err
		}
	}
	if err := s.restore(ctx); err != nil { // first, so that the share is never unprotected
		return err
	}
	yes := func(name string) string {
		if p.Number(name) == 1 {
			return "yes"
		}
		return "no"
	}
	remark := p.Text("Remark")
	if err := checkSambaValue(p, "Remark"); err != nil { // an earlier release stored it, which is no reason to keep clients out
		remark = ""
		s.env.Status("the share is served without its remark: "+err.Error(), 0)
	}
	parameters := []string{
		owner + " = " + s.resource.ID, "comment = " + remark,
		"guest ok = " + yes("GuestAccess"), "read only = " + yes("ReadOnly"), "browseable = " + opposite(yes("Hidden")),
	}
	if n := p.Number("MaxUsers"); n != 0 && n != noLimit {
		parameters = append(parameters, "max connections = "+strconv.FormatUint(uint64(n), 10))
	}
	if belongsToUsers(path) {
		parameters = append(parameters, "inherit permissions = yes")
	}
	if err := s.define(ctx, parameters, p.Texts("Options"), "path = "+path); err != nil {
		return err
	}
	if err := s.updateGuests(ctx); err != nil {
		return err
	}
	s.follow()
	if err := s.LooksAlive(ctx); err != nil {
		return err
	}
	return s.checkPresent(ctx)
}

// served rejects a node's Samba that would not serve registry shares. A File Server always serves
// them.
func (s *share) served(ctx context.Context) error {
	if s.config() != ownConfig {
		return nil
	}
	out, err := tool.Run(ctx, s.env, "testparm", "--suppress-prompt", "--parameter-name=registry shares", ownConfig)
	if err != nil || !slices.Contains(strings.Split(out, "\n"), "No") { // the output may contain warnings
		return nil //nolint:nilerr // find says what is wrong, if it matters
	}
	return &types.Failure{Retry: types.RetryElsewhere, Err: fmt.Errorf(
		"this node's Samba does not serve shares of its registry: set registry shares = yes in %s, or make the share depend on a File Server", ownConfig)}
}

// owner is a custom Samba parameter that distinguishes this resource's share from another one of
// the same name.
const owner = "clusd:resource"

// noLimit is the value that Windows stores for an unlimited number of users.
const noLimit = 0xffffffff

func opposite(word string) string {
	if word == "yes" {
		return "no"
	}
	return "yes"
}

// find reports whether the server has a share of this name, and whether it belongs to this
// resource.
func (s *share) find(ctx context.Context) (there, ours bool, err error) {
	all, err := s.net(ctx, "listshares")
	if err != nil || !slices.ContainsFunc(strings.Split(all, "\n"), func(n string) bool { return strings.EqualFold(strings.TrimSpace(n), s.name()) }) {
		return false, false, err
	}
	out, err := s.net(ctx, "showshare", s.name())
	if err != nil {
		return true, false, err
	}
	has := map[string]string{}
	for line := range strings.Lines(out) {
		name, v, _ := strings.Cut(line, "=")
		has[strings.TrimSpace(name)] = strings.TrimSpace(v)
	}
	return true, has[owner] == s.resource.ID, nil
}

// present reports whether this resource's share exists. Shares disappear with their server.
func (s *share) present(ctx context.Context) (bool, error) {
	_, ours, err := s.find(ctx)
	if errors.Is(err, errNoServer) {
		return false, nil
	}
	return ours, err
}

func (s *share) LooksAlive(ctx context.Context) error {
	s.publishPermissions(ctx, false)
	if d, err := os.Stat(s.resource.Properties.Text("Path")); err != nil || !d.IsDir() {
		return fmt.Errorf("%s is not a directory any more", s.resource.Properties.Text("Path"))
	}
	return checkSambaValue(s.resource.Properties, "Path") // an earlier release may have started the share
}

func (s *share) IsAlive(ctx context.Context) error {
	if err := s.LooksAlive(ctx); err != nil {
		return err
	}
	err := s.checkPresent(ctx)
	if err == nil || errors.Is(err, errShareGone) || ctx.Err() != nil {
		s.netFails.Note(s.env, "tool", types.Trouble{})
		return err
	}
	// net does not run in the middle of an upgrade, and a restart would need it too.
	s.netFails.Note(s.env, "tool", types.Trouble{
		Kind: types.CannotCheck, Text: "its state is unknown: " + err.Error(),
		Advice: "repair Samba on its node; until then, a stop of this share also ends the others of its server",
	})
	return nil
}

var errShareGone = errors.New("the server has no share")

func (s *share) checkPresent(ctx context.Context) error {
	there, err := s.present(ctx)
	if err == nil && !there {
		err = fmt.Errorf("%w %s any more", errShareGone, s.name())
	}
	return err
}

func (s *share) Close() error { return nil }
