package storetest

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"
	"golang.org/x/sys/unix"

	"clusd/internal/api/location"
	"clusd/internal/host/samba"
	"clusd/internal/testkit/need"
)

const (
	account  = "witness"
	password = "password-of-a-test"
)

// Directory returns an empty directory on a file system that a witness accepts.
func Directory(tb testing.TB) location.Location {
	tb.Helper()
	dir := tb.TempDir()
	var fs unix.Statfs_t
	must(tb, unix.Statfs(dir, &fs))
	if fs.Type == unix.OVERLAYFS_SUPER_MAGIC || fs.Type == unix.TMPFS_MAGIC || fs.Type == unix.FUSE_SUPER_MAGIC {
		need.Root(tb, "to mount a file system, or a TMPDIR on a disk")
		need.Programs(tb, "mkfs.ext4", "mount")
		device := Disk(tb).Address
		run(tb, "", "mkfs.ext4", "-q", device)
		run(tb, "", "mount", device, dir)
		tb.Cleanup(func() { run(tb, "", "umount", "--lazy", dir) })
	}
	return location.Location{Kind: location.Directory, Address: dir}
}

// Disk returns an empty loop device of 64 MiB. Its address is a link, as in /dev/disk/by-id.
func Disk(tb testing.TB) location.Location {
	tb.Helper()
	need.Root(tb, "for a loop device")
	need.Programs(tb, "losetup", "blkid")
	dir := tb.TempDir()
	image, link := filepath.Join(dir, "image"), filepath.Join(dir, "disk")
	must(tb, os.WriteFile(image, nil, 0o600))
	must(tb, os.Truncate(image, 64<<20))
	device := run(tb, "", "losetup", "--find", "--show", image)
	tb.Cleanup(func() { run(tb, "", "losetup", "--detach", device) })
	must(tb, os.Symlink(device, link))
	return location.Location{Kind: location.Disk, Address: link}
}

// Samba starts smbd with one share.
func Samba(tb testing.TB, at Host) *Server {
	tb.Helper()
	need.Root(tb, "to run smbd")
	need.Programs(tb, "smbd", "smbpasswd")
	s, port := newServer(tb, at), at.freePorts(tb, 1)[0]
	s.Dir = filepath.Join(s.home, "share")
	must(tb, os.Mkdir(s.Dir, 0o755))
	lines, err := samba.Standalone(s.home)
	must(tb, err)
	lines = append(lines, "interfaces = "+at.ip()+"/32", "bind interfaces only = yes", "smb ports = "+port,
		"log file = "+s.home+"/log", "rpc start on demand helpers = no", "["+account+"]", "path = "+s.Dir, "read only = no", "")
	conf := s.write("smb.conf", strings.Join(lines, "\n"))
	run(tb, password+"\n"+password+"\n", "smbpasswd", "-c", conf, "-s", "-a", "root")
	s.Location = location.Location{Kind: location.SMB, Address: `\\` + at.at(port) + `\` + account, User: "root", Key: password}
	s.args = []string{"smbd", "--foreground", "--no-process-group", "--debug-stdout", "--configfile", conf}
	s.ready = func(ctx context.Context) error { return at.accepts(ctx, port) }
	s.Start()
	return s
}

// ConfigureShare adds a line to the share's section of smb.conf, and restarts Samba.
func (s *Server) ConfigureShare(line string) {
	s.tb.Helper()
	s.Stop()
	conf, err := os.ReadFile(filepath.Join(s.home, "smb.conf"))
	must(s.tb, err)
	s.write("smb.conf", string(conf)+line+"\n")
	s.Start()
}

// Azurite starts Microsoft's emulator of Azure Blob storage, with one account and no container.
func Azurite(tb testing.TB, at Host) *Server {
	tb.Helper()
	program := tool(tb, "azurite/node_modules/azurite/dist/src/blob/main.js", "npm")
	need.Programs(tb, "node")
	s, port := newServer(tb, at), at.freePorts(tb, 1)[0]
	key := base64.StdEncoding.EncodeToString([]byte(password))
	s.locate("http://"+at.at(port)+"/"+account, key)
	s.env = []string{"AZURITE_ACCOUNTS=" + account + ":" + key}
	s.args = []string{"node", program, "--disableTelemetry", "--silent", "--location", s.home, "--blobHost", at.ip(), "--blobPort", port, "--blobKeepAliveTimeout", "60"}
	s.ready = func(ctx context.Context) error { return at.accepts(ctx, port) }
	s.Start()
	return s
}

// SeaweedFS starts an S3 server with one bucket.
func SeaweedFS(tb testing.TB, at Host) *Server {
	tb.Helper()
	program := tool(tb, "seaweedfs/bin/weed", "micromamba")
	s, ports := newServer(tb, at), at.freePorts(tb, 8)
	identities := s.write("s3.json", fmt.Sprintf(
		`{"identities": [{"name": %[1]q, "credentials": [{"accessKey": %[1]q, "secretKey": %q}], "actions": ["Read", "Write", "List"]}]}`, account, password))
	s.args = []string{
		program, "-logtostderr", "server", "-dir=" + s.home, "-ip=" + at.ip(), "-ip.bind=" + at.ip(),
		"-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=64",
		"-volume.max=32", "-volume.minFreeSpace=10MiB", "-filer.localSocket=" + s.home + "/filer.sock",
		"-s3", "-s3.config=" + identities, "-s3.port.iceberg=0", "-s3.localSocket=" + s.home + "/s3.sock",
	}
	for i, part := range []string{"s3", "filer", "master", "volume"} {
		s.args = append(s.args, "-"+part+".port="+ports[2*i], "-"+part+".port.grpc="+ports[2*i+1])
		tb.Cleanup(func() { _ = os.Remove("/tmp/seaweedfs-" + part + "-grpc-" + ports[2*i+1] + ".sock") }) // no option moves it
	}
	s.locate("s3://"+account+"/clusters?endpoint=http://"+at.at(ports[0]), password)
	// A file that the filer has stored creates the bucket. The first write through S3 then waits
	// some seconds for the lock service.
	s.ready = func(ctx context.Context) error {
		if err := at.put(ctx, ports[2], "/buckets/"+account+"/ready"); err != nil {
			return err
		}
		return at.put(ctx, ports[0], "/"+account+"/ready")
	}
	s.Start()
	return s
}

// put uploads a small file, with a signature for S3.
func (h Host) put(ctx context.Context, port, path string) error {
	const content = "ready"
	r, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+h.at(port)+path, strings.NewReader(content))
	if err != nil {
		return err
	}
	hash := sha256.Sum256([]byte(content))
	err = sigv4.New(func(o *v4.SignerOptions) { o.AddPayloadHashHeader = true }).SignRequest(&sigv4.SignRequestInput{
		Request: r, PayloadHash: hash[:], Service: "s3", Region: "us-east-1",
		Credentials: credentials.Credentials{AccessKeyID: account, SecretAccessKey: password},
	})
	if err != nil {
		return err
	}
	reply, err := (&http.Transport{DialContext: h.dial, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode/100 != 2 {
		return fmt.Errorf("PUT %s: %s", path, reply.Status)
	}
	return nil
}

func (s *Server) locate(url, key string) {
	s.tb.Helper()
	l, err := location.ParseCloud(url)
	must(s.tb, err)
	l.User, l.Key = account, location.Secret(key)
	s.Location = l
}

// write creates a file in the server's home directory, and returns its path.
func (s *Server) write(name, text string) string {
	s.tb.Helper()
	path := filepath.Join(s.home, name)
	must(s.tb, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func run(tb testing.TB, input, name string, args ...string) string {
	tb.Helper()
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		tb.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
