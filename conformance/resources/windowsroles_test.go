//go:build system || long

package resources

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"
	"github.com/oiweiwei/go-msrpc/msrpc/scmr/svcctl/v2"

	"clusd/conformance/nodes"
	"clusd/opnums/proplist"
)

// Values of CLUSGROUP_TYPE.
const (
	fileServerRole  = 100
	applicationRole = 107
	serviceRole     = 108
	scriptRole      = 109
)

// Control codes by which the cmdlets check their arguments.
const (
	validatePath      = 0x02000231
	validateName      = 0x02000235
	validateDirectory = 0x02000239
)

// role is a group with a name and an address, as every Add-Cluster...Role creates it.
type role struct {
	*msClient
	nodes   *nodes.Cluster
	group   *clusapi3.Group
	name    string
	address string
}

func newRole(t *testing.T, cluster *nodes.Cluster, name string, groupType uint32) *role {
	t.Helper()
	c := newMSClient(t, cluster.Nodes[0])
	c.validate("Network Name", validateName, name, "no name")
	g := answer(c.CreateGroupEx(c.ctx, &clusapi3.CreateGroupExRequest{
		GroupName: name, GroupInfo: &clusapi3.ClusterCreateGroupInfoRPC{Version: 1, GroupType: groupType},
	}))(t)
	c.ok("create the group", g.Status)
	prefix := nodes.Free(0, int(groupType)+20)
	r := &role{c, cluster, g.Return, name, prefix.Addr().String()}
	network, mask := c.networkOf(prefix.Masked().Addr().String())
	c.create(r.group, "IP Address "+r.address, "IP Address", "",
		textProperty("Address", r.address), textProperty("SubnetMask", mask), textProperty("Network", network), dwordProperty("EnableDhcp", 0))
	c.create(r.group, name, "Network Name", "[IP Address "+r.address+"]", textProperty("Name", name), textProperty("DnsName", name))
	return r
}

// validate checks that a control code accepts one value and refuses another.
func (c *msClient) validate(kind string, code uint32, good, bad string) {
	c.t.Helper()
	_, status := c.typeControl(kind, code, wide(good))
	c.ok("validate "+good, status)
	if _, status = c.typeControl(kind, code, wide(bad)); status <= 1 {
		c.t.Errorf("%#x of %q: error %d", code, bad, status)
	}
}

// networkOf finds the cluster network with an address, and returns its name and mask.
func (c *msClient) networkOf(address string) (name, mask string) {
	c.t.Helper()
	const networks, getReadOnly = 0x10, 0x05000055
	for _, e := range answer(c.CreateEnum(c.ctx, &clusapi3.CreateEnumRequest{Type: networks}))(c.t).ReturnEnum.Entry {
		n := answer(c.OpenNetworkEx(c.ctx, &clusapi3.OpenNetworkExRequest{NetworkName: e.Name, DesiredAccess: genericAll}))(c.t)
		r := answer(c.NetworkControl(c.ctx, &clusapi3.NetworkControlRequest{Network: n.Return, ControlCode: getReadOnly, OutBufferSize: controlBuffer}))(c.t)
		if c.textIn(r.OutBuffer, "Address") == address {
			return e.Name, c.textIn(r.OutBuffer, "AddressMask")
		}
	}
	c.t.Fatalf("no network has the address %s", address)
	return "", ""
}

// takeDisk moves an online disk from Available Storage into the role, as -Storage does. The group
// moves to the disk's node first.
func (r *role) takeDisk(name string) *clusapi3.Resource {
	r.t.Helper()
	disk := r.resource(name)
	owner := r.waitOnline(disk)
	to := r.nodes.Nodes[slices.IndexFunc(r.nodes.Nodes, func(n *nodes.Node) bool { return n.Name == owner })]
	nodes.Wait(r.t, func() error {
		if answer(r.GetGroupState(r.ctx, &clusapi3.GetGroupStateRequest{Group: r.group}))(r.t).NodeName == owner {
			return nil
		}
		moved := answer(r.MoveGroupToNodeEx(r.ctx, &clusapi3.MoveGroupToNodeExRequest{Group: r.group, Node: r.node(to)}))(r.t)
		return fmt.Errorf("the group is not on %s: error %d", owner, moved.Return)
	})
	r.ok("move the disk", answer(r.ChangeResourceGroupEx(r.ctx, &clusapi3.ChangeResourceGroupExRequest{Resource: disk, Group: r.group}))(r.t).Return)
	return disk
}

// start brings the role online, and checks that the node of its main resource has the address.
func (r *role) start(main *clusapi3.Resource) *nodes.Node {
	r.t.Helper()
	r.ok("online", answer(r.OnlineGroupEx(r.ctx, &clusapi3.OnlineGroupExRequest{Group: r.group}))(r.t).Return)
	owner := r.nodes.WaitOnline(r.t, r.name, nil)
	if on := r.waitOnline(main); on != owner.Name {
		r.t.Errorf("the resource is on %s, and its group on %s", on, owner)
	}
	if out := shell(r.t, "ip -n %s -o addr", owner.Host.Namespace); !bytes.Contains([]byte(out), []byte(r.address+"/")) {
		r.t.Errorf("%s lacks the address %s:\n%s", owner, r.address, out)
	}
	return owner
}

// waitFile waits until a file on a node has the given content.
func waitFile(t *testing.T, n *nodes.Node, path, want string) {
	t.Helper()
	nodes.Wait(t, func() error {
		if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/root%s", n.Process(), path)); string(b) != want {
			return fmt.Errorf("%s on %s holds %q: %w", path, n, b, err)
		}
		return nil
	})
}

func addApplicationRole(t *testing.T, cluster *nodes.Cluster) {
	t.Helper()
	const kind, addCheckpoint = "Generic Application", 0x014000a2
	r := newRole(t, cluster, "APP", applicationRole)
	r.validate(kind, validatePath, "/bin/sh", "/bin/no such program")
	r.validate(kind, validateDirectory, "/srv", "/bin/sh")
	disk := r.takeDisk("Cluster Disk 3")
	app := r.create(r.group, "sh Application", kind, "[APP] and [Cluster Disk 3]", dwordProperty("UseNetworkName", 1), textProperty("CurrentDirectory", "/srv/plain"),
		textProperty("CommandLine", `/bin/sh -c 'echo $_CLUSTER_NETWORK_NAME_ >name; exec sleep 1000'`))
	_, status := r.control(app, addCheckpoint, wide("/nowhere/example"))
	r.ok("checkpoint", status)
	waitFile(t, r.start(app), "/srv/plain/name", "APP\n")

	other := cluster.Nodes[1-cluster.WaitOnline(t, r.name, nil).Index]
	cluster.Move(t, r.name, other)
	waitFile(t, cluster.WaitOnline(t, r.name, other), "/srv/plain/name", "APP\n")
	wantMounted(r.msClient, cluster, disk)
}

// stateScript returns a script that keeps its state in a file, and has the given three verbs.
func stateScript(file, start, stop, status string) []byte {
	return fmt.Appendf(nil, "#!/bin/sh\ncase $1 in\n%[2]s) echo up >%[1]s ;;\n%[3]s) rm -f %[1]s ;;\n%[4]s) test -e %[1]s ;;\n*) exit 3 ;;\nesac\n",
		file, start, stop, status)
}

func addScriptRole(t *testing.T, cluster *nodes.Cluster, dir string) {
	t.Helper()
	path := filepath.Join(dir, "script")
	if err := os.WriteFile(path, stateScript("/srv/script", "online", "offline|terminate", "isalive"), 0o755); err != nil {
		t.Fatal(err)
	}
	r := newRole(t, cluster, "SCRIPT", scriptRole)
	r.validate("Generic Script", validatePath, path, path+".vbs")
	script := r.create(r.group, "script Script", "Generic Script", "[SCRIPT]", textProperty("ScriptFilepath", path))
	waitFile(t, r.start(script), "/srv/script", "up\n")
}

// furnishService returns commands that leave a node with one service, an init script named till.
func furnishService(t *testing.T, dir string) string {
	t.Helper()
	scripts := filepath.Join(dir, "init.d")
	err := errors.Join(os.Mkdir(scripts, 0o755), os.WriteFile(filepath.Join(scripts, "till"), stateScript("/srv/till", "start", "stop", "status"), 0o755))
	if err != nil {
		t.Fatal(err)
	}
	return "mount --bind " + scripts + " /etc/init.d\ntest ! -d /run/systemd || mount -t tmpfs none /run/systemd\n"
}

// lookUpService finds the service on a node, and checks that clients cannot start it there.
func lookUpService(t *testing.T, n *nodes.Node, name string) (displayName string) {
	t.Helper()
	const endpointMapperPort, serviceAll, accessDenied, moreData, doesNotExist = 135, 0xf01ff, 5, 234, 1060
	ctx, conn := dialNode(t, n, endpointMapperPort)
	cli, err := svcctl.NewSvcctlClient(ctx, conn, dcerpc.WithSeal(), dcerpc.WithNDR20())
	if err != nil {
		t.Fatal(err)
	}
	manager := answer(cli.OpenSCMW(ctx, &svcctl.OpenSCMWRequest{DatabaseName: "ServicesActive", DesiredAccess: 5}))(t).SCM
	list := &svcctl.EnumServicesStatusExWRequest{ServiceManager: manager, ServiceType: 0x30, ServiceState: 3}
	size := answer(cli.EnumServicesStatusExW(ctx, list))(t)
	list.BufferLength = size.BytesNeededLength
	if all := answer(cli.EnumServicesStatusExW(ctx, list))(t); size.Return != moreData || all.Return != 0 || all.ServicesReturned != 2 || !bytes.Contains(all.Buffer, wide(name)) {
		t.Errorf("services: %+v, then %+v", size, all)
	}
	open := func(service string) *svcctl.OpenServiceWResponse {
		return answer(cli.OpenServiceW(ctx, &svcctl.OpenServiceWRequest{ServiceManager: manager, ServiceName: service, DesiredAccess: serviceAll}))(t)
	}
	service := open(name).Service
	started := answer(cli.StartServiceW(ctx, &svcctl.StartServiceWRequest{Service: service}))(t).Return
	stopped := answer(cli.ControlService(ctx, &svcctl.ControlServiceRequest{Service: service, Control: 1}))(t).Return
	if missing := open("missing").Return; missing != doesNotExist || started != accessDenied || stopped != accessDenied {
		t.Errorf("errors: open of a missing service %d, start %d, stop %d", missing, started, stopped)
	}
	config := answer(cli.QueryServiceConfigW(ctx, &svcctl.QueryServiceConfigWRequest{Service: service, BufferLength: 8192}))(t)
	if config.Return != 0 || config.ServiceConfig.BinaryPathName != "/etc/init.d/"+name {
		t.Fatalf("configuration: %+v", config)
	}
	return config.ServiceConfig.DisplayName
}

func addServiceRole(t *testing.T, cluster *nodes.Cluster) {
	t.Helper()
	name := lookUpService(t, cluster.Nodes[0], "till")
	r := newRole(t, cluster, "SERVICE", serviceRole)
	service := r.create(r.group, name, "Generic Service", "[SERVICE]",
		textProperty("ServiceName", "till"), textProperty("StartupParameters", ""), dwordProperty("UseNetworkName", 1))
	waitFile(t, r.start(service), "/srv/till", "up\n")
}

func addFileServerRole(t *testing.T, cluster *nodes.Cluster) {
	t.Helper()
	const getClassInfo, getDiskInfoEx, storageClass = 0x0100000d, 0x010001f1, 1
	r := newRole(t, cluster, "FILES", fileServerRole)
	disk := r.takeDisk("Cluster Disk 1")
	class, _ := r.control(disk, getClassInfo, nil)
	if info, status := r.control(disk, getDiskInfoEx, nil); !bytes.HasPrefix(class, []byte{storageClass}) || !bytes.Contains(info, wide(gptGUID)) {
		t.Errorf("class % x, error %d, information % x", class, status, info)
	}
	r.start(r.create(r.group, `File Server (\\FILES)`, "File Server", "[FILES] and [Cluster Disk 1]"))
	wantMounted(r.msClient, cluster, disk)
	nodes.Wait(t, func() error {
		return cluster.Network.Do(func() error {
			out, err := nodes.Output("", "smbclient", "--user", "stranger%secret", "--list", r.address)
			if !strings.Contains(out, "NT_STATUS_LOGON_FAILURE") {
				return fmt.Errorf("a stranger gets %q: %w", out, err)
			}
			return nil
		})
	})
}

// Every node follows the cluster's log level.
func setClusterLog(t *testing.T, cluster *nodes.Cluster) {
	t.Helper()
	const setCommon = 0x0740005e
	c := newMSClient(t, cluster.Nodes[0])
	logsDebug := func(n *nodes.Node) bool {
		b, _ := os.ReadFile(n.LogFile()) // the check below fails if it is missing
		return bytes.Contains(b, []byte(`"level":"debug"`))
	}
	if slices.ContainsFunc(cluster.Nodes, logsDebug) {
		t.Fatal("a node logs at the level debug by default")
	}
	in := proplist.Append(nil, []proplist.Property{dwordProperty("ClusterLogLevel", 4), dwordProperty("ClusterLogSize", 100)})
	c.ok("set", answer(c.ClusterControl(c.ctx, &clusapi3.ClusterControlRequest{Cluster: c.cluster, ControlCode: setCommon, InBuffer: in, InBufferSize: uint32(len(in))}))(t).Return)
	for _, n := range cluster.Nodes {
		nodes.Wait(t, func() error {
			if _, err := clusctlOn(n, "node", "list"); err != nil || !logsDebug(n) {
				return errors.Join(err, fmt.Errorf("%s logs nothing at the level debug", n))
			}
			return nil
		})
	}
}
