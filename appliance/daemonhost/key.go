package daemonhost

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/input"
)

// KeyFile is the daemon's private key for streams to other daemons, in its data directory. It needs no backup: control hands
// the public half of a new one to the other ends of the daemon's routes.
const KeyFile = "route.key"

// errKeyUnfit is of a key file that is replaced at the next start.
var errKeyUnfit = errors.New("the next start makes a new key, and the routes follow")

func readKey(dataDir string) (ed25519.PrivateKey, error) {
	path := filepath.Join(dataDir, KeyFile)
	st, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if st.Mode().Perm()&0o007 != 0 {
		return nil, fmt.Errorf("%s has mode %04o, so others may know it: %w", path, st.Mode().Perm(), errKeyUnfit)
	}
	text, err := input.ReadBytes(path, 1<<20)
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(text); block != nil {
		parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
		if key, ok := parsed.(ed25519.PrivateKey); ok {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%s holds no Ed25519 key: %w", path, errKeyUnfit)
}

// ownKey reads the key, or makes one.
func (h *Host) ownKey() (ed25519.PrivateKey, error) {
	dir := h.o.Config.DataDir
	key, err := readKey(dir)
	if errors.Is(err, errKeyUnfit) {
		h.log.Warn().Err(err).Msg("the key for routes is replaced")
	} else if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if _, key, err = ed25519.GenerateKey(nil); err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, fsync.Replace(filepath.Join(dir, KeyFile), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// publicText is a key as routes name it.
func publicText(key ed25519.PrivateKey) string {
	return hex.EncodeToString(key.Public().(ed25519.PublicKey))
}
