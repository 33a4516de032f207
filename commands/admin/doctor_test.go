package admin

import (
	"encoding/pem"
	"fmt"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/doctor"
	"signalbox/commands/cli"
	"signalbox/transport/doctorclient"
)

func writeDoctorFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestDoctorChoosesTheWayAndTheCredential(t *testing.T) {
	t.Parallel()
	file := writeDoctorFile(t, "\ufeff# web\r\nexport Z4J_BRAIN_URL='https://file.test'\r\nZ4J_TOKEN=\"filed\"  # new\r\nZ4J_TRANSPORT=longpoll\r\n# Z4J_TOKEN=old\r\n")
	signer := httptest.NewTLSServer(nil)
	signer.Close()
	roots := writeDoctorFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signer.Certificate().Raw})))
	const agent, operator = "Z4J_BRAIN_URL=https://agent.test Z4J_TOKEN=token ", "SIGNALBOX_SERVER=https://env.test SIGNALBOX_API_KEY=key "
	for _, c := range []struct {
		env, file string
		set       func(*cli.Options)
		want      string
	}{
		{"", "", nil, "this machine"},
		{agent + operator, "", func(o *cli.Options) { o.DataDir = "d" }, "this machine"},
		{agent + "SIGNALBOX_API_KEY=key", "", nil, "agent.test token agent"},
		{agent + operator, "", nil, "env.test key"},
		{agent + operator, file, nil, "file.test filed agent longpoll"},
		{agent, "", func(o *cli.Options) { o.Server = "https://flag.test" }, "flag.test token agent"},
		{"", file, func(o *cli.Options) { o.Server, o.APIKey = "https://flag.test", "given" }, "flag.test given"},
		{agent + "SSL_CERT_FILE=" + roots, "", nil, "agent.test token agent roots"},
		{agent + "SIGNALBOX_CA_FILE=" + roots, "", nil, "agent.test token agent"},
		{operator + "SIGNALBOX_CA_FILE=" + roots, "", nil, "env.test key roots"},
		{agent + "SSL_CERT_FILE=" + file, "", nil, "exit 2"},
		{agent, roots, nil, "exit 2"},
		{"", file, func(o *cli.Options) { o.DataDir = "d" }, "exit 2"},
		{"SIGNALBOX_SERVER=https://env.test", "", nil, "exit 4"},
	} {
		o := cli.NewOptions(cli.Stdio{Env: strings.Fields(c.env)}, cli.Assets{})
		if c.set != nil {
			c.set(o)
		}
		got := "this machine"
		if way, err := findWay(o, c.file); err != nil {
			got = fmt.Sprint("exit ", cli.ExitCode(err))
		} else if way != nil {
			got = way.URL.Host + " " + way.Token.Reveal()
			for i, has := range []bool{way.Agent, way.LongPoll, way.Roots != nil} {
				if has {
					got += []string{" agent", " longpoll", " roots"}[i]
				}
			}
		}
		if got != c.want {
			t.Errorf("%s, file %q: %s, want %s", c.env, c.file, got, c.want)
		}
	}
}

func TestDoctorsExitCodes(t *testing.T) {
	t.Parallel()
	levels := []doctor.Level{doctor.OK, doctor.Skipped, doctor.Note, doctor.Warning, doctor.Problem}
	var report doctor.Report
	var got []int
	for _, level := range levels {
		report = append(report, doctor.Result{Level: level})
		got = append(got, cli.ExitCode(doctorExit(report, nil)))
	}
	got = append(got, cli.ExitCode(doctorExit(report, doctorclient.ErrRefused)), cli.ExitCode(doctorExit(report, doctorclient.ErrUnreachable)))
	if want := []int{cli.ExitOK, cli.ExitOK, cli.ExitOK, cli.ExitDegraded, cli.ExitFailed, cli.ExitAuth, cli.ExitUnreachable}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestAStartThatMayNotWriteSaysWhoOwnsTheDirectory(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	if hint := cli.HintOf(explainStart(t.Context(), cli.NewOptions(cli.Stdio{}, cli.Assets{}), fs.ErrPermission, cfg)); hint != "" {
		t.Errorf("a good directory: %s", hint)
	}
	// Root may write anywhere, so the sin that every user can commit is a secret that others may read.
	path := filepath.Join(cfg.DataDir, "secret.key")
	if err := os.WriteFile(path, nil, 0o600); err != nil || os.Chmod(path, 0o644) != nil {
		t.Fatal(err)
	}
	if hint := cli.HintOf(explainStart(t.Context(), cli.NewOptions(cli.Stdio{}, cli.Assets{}), fs.ErrPermission, cfg)); !strings.Contains(hint, "chmod 600 "+path) {
		t.Errorf("hint %q", hint)
	}
}
