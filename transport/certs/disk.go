package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"signalbox/appliance/kit/fsync"
)

// Modes of the files, whatever the umask.
const (
	private fs.FileMode = 0o600
	public  fs.FileMode = 0o644
)

// temporary is the pattern of the names that files are written under.
const temporary = ".signalbox-*.tmp"

// afterStep lets a test look at the disk wherever a kill could leave it.
var afterStep = func() {}

// replace puts a file in place whole or not at all, unless it has this content already.
func replace(path string, content []byte, mode fs.FileMode) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, content) {
		return nil
	}
	return publish(path, content, mode, os.Rename)
}

// create is replace for a private file that must not be there: fs.ErrExist when it is.
func create(path string, content []byte) error { return publish(path, content, private, os.Link) }

func publish(path string, content []byte, mode fs.FileMode, name func(from, to string) error) error {
	tmp, err := os.CreateTemp(filepath.Dir(path), temporary)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer os.Remove(tmp.Name()) // in vain once it has been renamed
	afterStep()
	_, err = tmp.Write(content)
	if err = errors.Join(err, tmp.Chmod(mode), tmp.Sync(), tmp.Close()); err == nil {
		afterStep()
		err = name(tmp.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	afterStep()
	return fsync.Path(filepath.Dir(path))
}

// makeDir makes a directory below one that exists. One that is there keeps its mode, so a new one gets its mode before its name.
func makeDir(dir string, mode fs.FileMode) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir = filepath.Clean(dir)
	tmp, err := os.MkdirTemp(filepath.Dir(dir), temporary)
	if err != nil {
		return fmt.Errorf("make %s: %w", dir, err)
	}
	defer os.Remove(tmp)
	if err = os.Chmod(tmp, mode); err == nil {
		err = os.Rename(tmp, dir)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) { // another process was first
		return fmt.Errorf("make %s: %w", dir, err)
	}
	afterStep()
	return fsync.Path(filepath.Dir(dir))
}

// sweep removes what a kill has left of unfinished files. They do no harm, so it does not fail.
func sweep(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if left, _ := filepath.Match(temporary, e.Name()); left {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// readPair reads a key and its certificates. They share a file, so that no crash leaves one without the other.
func readPair(path string) (*tls.Certificate, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &pair, nil
}

func encodePair(pair *tls.Certificate) ([]byte, error) {
	text, err := encodeKey(pair.PrivateKey)
	for _, der := range pair.Certificate {
		text = append(text, encodeCertificate(der)...)
	}
	return text, err
}

func writePair(path string, pair *tls.Certificate) error {
	text, err := encodePair(pair)
	if err != nil {
		return err
	}
	return replace(path, text, private)
}

func encodeKey(key any) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
