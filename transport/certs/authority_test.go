package certs

import (
	"bytes"
	"crypto/x509"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/clock"
)

var begin = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func placeIn(dir string) Place { return Place{DataDir: dir, TrustDir: filepath.Join(dir, "trust")} }

type file struct {
	text string
	mode fs.FileMode
}

// picture is all that is below a directory.
func picture(dir string) map[string]file {
	all := map[string]file{}
	check(fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		check(err)
		text, _ := os.ReadFile(filepath.Join(dir, name))
		all[name] = file{string(text), testkit.Must(d.Info()).Mode()}
		return nil
	}))
	return all
}

func restore(t *testing.T, all map[string]file) string {
	dir := t.TempDir()
	for name, f := range all {
		if path := filepath.Join(dir, name); !f.mode.IsDir() {
			check(os.MkdirAll(filepath.Dir(path), 0o700))
			check(os.WriteFile(path, []byte(f.text), f.mode))
		}
	}
	return dir
}

// start does what a server's start does.
func start(p Place, names ...string) *Own {
	return testkit.Must(NewOwn(p, testkit.Must(p.Open(begin, false)), names, clock.NewFake(begin), zerolog.Nop()))
}

func TestKeysArePrivateAndTrustIsPublic(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077)) // as under systemd
	dir := t.TempDir()
	a := start(placeIn(dir), "nas").Authority
	all := picture(dir)
	for name, mode := range map[string]fs.FileMode{"tls": 0o700, "tls/authority.key": 0o600, "tls/server.key": 0o600, "trust": 0o755,
		"trust/ca.pem": 0o644, "trust/bundle.pem": 0o644} {
		if f := all[name]; f.mode.Perm() != mode || mode == 0o644 && (strings.Contains(f.text, "PRIVATE") || !strings.Contains(f.text, string(a.PEM()))) {
			t.Errorf("%s has mode %v and %.60q", name, f.mode, f.text)
		}
	}
	if n := strings.Count(all["trust/bundle.pem"].text, "BEGIN CERTIFICATE"); n < 50 {
		t.Errorf("the bundle has %d certificates", n)
	}
	if start(placeIn(dir), "nas").Authority.Made || !maps.Equal(all, picture(dir)) {
		t.Error("a second start changed something")
	}
}

func TestKilledAtEveryStep(t *testing.T) {
	dir := t.TempDir()
	var kills []map[string]file
	afterStep = func() { kills = append(kills, picture(dir)) }
	first := start(placeIn(dir), "nas").Authority
	firstKey := picture(dir)["tls/authority.key"].text
	testkit.Must(placeIn(dir).Replace(begin))
	start(placeIn(dir), "nas")
	afterStep = func() {}
	if len(kills) < 40 {
		t.Fatalf("%d steps", len(kills))
	}
	for i, left := range kills {
		dir := restore(t, left)
		own := start(placeIn(dir), "nas")
		sweep(filepath.Join(dir, "tls"))
		sweep(filepath.Join(dir, "trust"))
		all, kept := picture(dir), false
		for name, f := range all {
			if kept = kept || f.text == firstKey; strings.HasSuffix(name, ".tmp") {
				t.Errorf("step %d: %s is left", i, name)
			}
		}
		key, hadKey := left["tls/authority.key"]
		if hadKey && (all["tls/authority.key"] != key || !kept) {
			t.Errorf("step %d: an authority was replaced or lost", i)
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(all["trust/ca.pem"].text))
		if _, err := own.pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "nas", CurrentTime: begin}); err != nil ||
			all["trust/bundle.pem"].text != string(Bundle(own.Authority.PEM())) {
			t.Errorf("step %d: what clients are given does not fit: %v", i, err)
		}
	}
	if bytes.Equal(testkit.Must(placeIn(dir).Read()).PEM(), first.PEM()) {
		t.Error("Replace kept the authority")
	}
}

func TestAnAuthorityIsNeverReplacedSilently(t *testing.T) {
	other := t.TempDir()
	start(placeIn(other), "other")
	foreign := picture(other)
	write := func(name, text string) func(string) {
		return func(dir string) { check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)) }
	}
	remove := func(names ...string) func(string) {
		return func(dir string) {
			for _, name := range names {
				check(os.RemoveAll(filepath.Join(dir, name)))
			}
		}
	}
	for _, c := range []struct {
		want    string
		harm    func(dir string)
		replace bool // is a way out
	}{
		{"is missing, but clients may trust", remove("tls/authority.key", "trust"), true},
		{"trust/ca.pem; put the file back", remove("tls"), true},
		{"this database was served under", remove("tls", "trust"), true},
		{"from a backup", write("tls/authority.key", ""), true},
		{"not a CA certificate", write("tls/authority.key", foreign["tls/server.key"].text), true},
		{"is not the CA of", write("tls/authority.key", foreign["tls/authority.key"].text), true},
		{"trust/ca.pem is not the CA of", write("trust/ca.pem", foreign["tls/ca.pem"].text), true},
		{"chmod 600", func(dir string) { check(os.Chmod(filepath.Join(dir, "tls/authority.key"), 0o640)) }, true},
		{"was not written by Signalbox", write("trust/bundle.pem", "mine"), false},
	} {
		dir := t.TempDir()
		p := placeIn(dir)
		start(p, "nas")
		c.harm(dir)
		before := picture(dir)
		if _, err := p.Open(begin, true); err == nil || !strings.Contains(err.Error(), c.want) || !maps.Equal(before, picture(dir)) {
			t.Errorf("%s: %v", c.want, err)
		}
		if _, err := p.Replace(begin); (err == nil) != c.replace || err != nil && !maps.Equal(before, picture(dir)) {
			t.Errorf("%s: Replace: %v", c.want, err)
		} else if err == nil {
			testkit.Must(p.Open(begin, true))
		}
	}
}

func TestOtherNamesOrADamagedFileReissue(t *testing.T) {
	p := placeIn(t.TempDir())
	first := start(p, "nas", "192.0.2.1")
	if !start(p, "192.0.2.1", "nas").pair.Leaf.Equal(first.pair.Leaf) {
		t.Error("the order of names reissued")
	}
	fewer := start(p, "nas")
	if fewer.pair.Leaf.VerifyHostname("192.0.2.1") == nil || start(p, "nas", "box").pair.Leaf.VerifyHostname("box") != nil {
		t.Error("the certificate does not follow the names")
	}
	check(os.WriteFile(p.Path(serverFile), []byte("junk"), 0o600))
	last := start(p, "nas")
	if !testkit.Must(readPair(p.Path(serverFile))).Leaf.Equal(last.pair.Leaf) || last.Authority.Fingerprint() != first.Authority.Fingerprint() {
		t.Error("not stored, or by another authority")
	}
}
