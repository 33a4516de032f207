package s3test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/appliancetest/usercache"
)

const seaweedVersion = "4.18"

// Real starts SeaweedFS: `weed` from PATH, or else conda-forge's build.
func Real(t testing.TB) *Server {
	t.Helper()
	address := startWeed(t)
	s, admin := serveProxy(t, address), adminOf(address)
	testkit.Eventually(t, "SeaweedFS stores an object", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		err := admin.MakeBucket(ctx, bucket, minio.MakeBucketOptions{})
		made := err == nil || minio.ToErrorResponse(err).StatusCode == http.StatusConflict
		return made && s.direct.Put(ctx, "probe", make([]byte, 1<<16)) == nil
	})
	for range 5 { // a new master stalls one of the next writes for up to 15 seconds, which no test should meet
		s.Put("probe", make([]byte, 1<<16))
	}
	s.Remove("probe")
	return s
}

func serveProxy(t testing.TB, address string) *Server {
	transport := &http.Transport{DisableCompression: true}
	t.Cleanup(transport.CloseIdleConnections)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.Transport = transport
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	return serve(t, proxy)
}

func adminOf(address string) *minio.Client {
	return testkit.Must(minio.New(address, &minio.Options{
		Creds: credentials.NewStaticV4(accessKeyID, secretAccessKey, ""), Transport: &http.Transport{DisableKeepAlives: true}, MaxRetries: 1}))
}

func startWeed(t testing.TB) (address string) {
	program, dir, port := installed(t, "weed", "seaweedfs", seaweedVersion), t.TempDir(), strconv.Itoa(testkit.FreePort(t))
	identities := fmt.Sprintf(`{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}],
		"actions": ["Admin", "Read", "Write", "List"]}]}`, accessKeyID, secretAccessKey)
	testkit.NoError(t, os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600))
	cmd := exec.Command(program, "-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=32", "-volume.minFreeSpace=0", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0", "-s3.port="+port)
	for _, part := range []string{"master", "volume", "filer"} {
		cmd.Args = append(cmd.Args, "-"+part+".port="+strconv.Itoa(testkit.FreePort(t)))
	}
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		grpc := strconv.Itoa(testkit.FreePort(t))
		cmd.Args = append(cmd.Args, "-"+part+".port.grpc="+grpc)
		t.Cleanup(func() { _ = os.Remove("/tmp/seaweedfs-" + part + "-grpc-" + grpc + ".sock") }) // no flag moves it
	}
	start(t, cmd, dir)
	return "127.0.0.1:" + port
}

func start(t testing.TB, cmd *exec.Cmd, dir string) {
	log := testkit.Must(os.Create(filepath.Join(dir, "log")))
	defer log.Close()
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	cmd.Env = []string{"HOME=" + dir, "TMPDIR=" + dir}
	testkit.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("the end of the S3 server's log:\n%s", text[max(len(text)-3000, 0):])
		}
	})
}

// installed finds a program in PATH, or else installs conda-forge's package.
func installed(t testing.TB, program, pkg, version string) string {
	if path, err := exec.LookPath(program); err == nil {
		return path
	}
	dir, err := usercache.Dir(pkg+"-"+version, func(dir string) error {
		out, err := exec.Command("micromamba", "create", "-y", "-p", filepath.Join(dir, "env"), "-c", "conda-forge", pkg+"="+version).CombinedOutput()
		if err != nil {
			return fmt.Errorf("this test needs %s in PATH, or micromamba to install it: %w\n%s", program, err, out)
		}
		return nil
	})
	testkit.NoError(t, err)
	return filepath.Join(dir, "env", "bin", program)
}
