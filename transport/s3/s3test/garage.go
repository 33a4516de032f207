package s3test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

const (
	garageVersion = "2.2.0"
	garageConfig  = `metadata_dir = "meta"
data_dir = "data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:%[1]d"
rpc_public_addr = "127.0.0.1:%[1]d"
rpc_secret = %[2]q
[s3_api]
api_bind_addr = %[3]q
s3_region = "garage"
root_domain = ".s3.test"
`
)

// Garage starts a store that has quotas and no versions. It insists on the region "garage", and also serves BUCKET.s3.test.
func Garage(t testing.TB) *Server {
	t.Helper()
	program, dir := installed(t, "garage", "garage", garageVersion), t.TempDir()
	address := fmt.Sprint("127.0.0.1:", testkit.FreePort(t))
	settings := fmt.Appendf(nil, garageConfig, testkit.FreePort(t), secretAccessKey, address)
	testkit.NoError(t, os.WriteFile(filepath.Join(dir, "garage.toml"), settings, 0o600))
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command(program, append([]string{"-c", "garage.toml"}, args...)...)
		cmd.Dir, cmd.Env = dir, []string{"RUST_LOG=error"}
		return cmd
	}
	run := func(args ...string) string {
		out, err := command(args...).CombinedOutput()
		if err != nil {
			t.Fatalf("garage %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	start(t, command("server"), dir)
	testkit.Eventually(t, "Garage responds", func() bool { return command("status").Run() == nil })
	node, _, _ := strings.Cut(run("node", "id", "-q"), "@")
	run("layout", "assign", "-z", "here", "-c", "1G", node)
	run("layout", "apply", "--version", "1")
	run("bucket", "create", bucket)
	run("key", "import", "--yes", accessKeyID, secretAccessKey)
	run("bucket", "allow", "--read", "--write", "--key", accessKeyID, bucket)
	s := serveProxy(t, address)
	s.LimitObjects = func(n int) { run("bucket", "set-quotas", "--max-objects", strconv.Itoa(n), bucket) }
	return s
}
