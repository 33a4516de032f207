// Package recovery makes and reads the recovery kit: all that a new machine needs besides a backup. The file is a tar archive,
// encrypted with a passphrase by age, so that it can also be opened without Signalbox.
package recovery

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"golang.org/x/text/unicode/norm"

	"signalbox/appliance/kit/fault"
)

const (
	// format rises when an older version would misread a kit. Every later version opens every earlier format.
	format       = 1
	manifestName = "kit.json"
	maxKit       = 16 << 20
	// workFactor makes scrypt take 64 MiB. age's default takes 256, which a small server does not have to spare.
	workFactor = 16
)

// Kit is the decrypted content. Its maps hold secrets.
type Kit struct {
	Format    int       `json:"format"`
	CreatedAt time.Time `json:"created_at"`
	Version   string    `json:"version"`
	Host      string    `json:"host"`
	// Digest changes when something changes that a recovery depends on.
	Digest string `json:"digest"`
	// ReplicaGeneration is that of the Litestream replica.
	ReplicaGeneration int `json:"replica_generation"`
	// Epoch is that of the database.
	Epoch string `json:"epoch"`
	// PruningPaused says that the settings were waiting to be confirmed.
	PruningPaused bool `json:"pruning_paused"`

	Settings map[string]string `json:"-"` // see config.Export; the master secret is always among them
	Data     map[string]string `json:"-"` // files of the data directory
	Files    map[string]string `json:"-"` // files that settings name, by setting
}

func emptyKit() *Kit {
	return &Kit{Settings: map[string]string{}, Data: map[string]string{}, Files: map[string]string{}}
}

func (k *Kit) folders() map[string]map[string]string {
	return map[string]map[string]string{"settings": k.Settings, "data": k.Data, "files": k.Files}
}

// Encrypt returns the kit's file. The passphrase is normalised, because the machine that opens the kit may encode accents differently.
func (k Kit) Encrypt(passphrase string) ([]byte, error) {
	recipient, err := age.NewScryptRecipient(norm.NFC.String(passphrase))
	if err != nil {
		return nil, err
	}
	recipient.SetWorkFactor(workFactor)
	var out bytes.Buffer
	encrypted, err := age.Encrypt(&out, recipient)
	if err != nil {
		return nil, err
	}
	err = errors.Join(k.pack(encrypted), encrypted.Close())
	return out.Bytes(), err
}

func (k Kit) pack(w io.Writer) error {
	k.Format = format
	manifest, err := json.MarshalIndent(k, "", "  ")
	if err != nil {
		return err
	}
	entries := map[string]string{manifestName: string(manifest) + "\n"}
	for folder, files := range k.folders() {
		for name, content := range files {
			entries[folder+"/"+name] = content
		}
	}
	archive := tar.NewWriter(w)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if err := archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(entries[name])), ModTime: k.CreatedAt}); err != nil {
			return err
		}
		if _, err := io.WriteString(archive, entries[name]); err != nil {
			return err
		}
	}
	return archive.Close()
}

// Open decrypts a kit.
func Open(file io.Reader, passphrase string) (*Kit, error) {
	identities, err := identitiesOf(passphrase)
	if err != nil {
		return nil, err
	}
	// age's errors quote the input, which may be another secret file.
	notAKit := fault.New(fault.Invalid, "it is not a recovery kit, or it is damaged")
	plain, err := age.Decrypt(io.LimitReader(file, maxKit), identities...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, fault.New(fault.Invalid, "the passphrase is not correct")
	} else if err != nil {
		return nil, notAKit
	}
	k := emptyKit()
	switch err := k.unpack(tar.NewReader(plain)); {
	case k.Format > format:
		return nil, fault.New(fault.Conflict, "it has format %d, which this version cannot read; install Signalbox %s or newer", k.Format, k.Version)
	case err != nil || k.Format < 1:
		return nil, notAKit
	}
	return k, nil
}

func (k *Kit) unpack(archive *tar.Reader) error {
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if header.Typeflag != tar.TypeReg {
			continue
		}
		if !fs.ValidPath(header.Name) || header.Size > maxKit {
			return fs.ErrInvalid
		}
		content, err := io.ReadAll(archive)
		if err == nil && header.Name == manifestName {
			err = json.Unmarshal(content, k)
		}
		if err != nil {
			return err
		}
		if folder, name, ok := strings.Cut(header.Name, "/"); ok && k.folders()[folder] != nil {
			k.folders()[folder][name] = string(content)
		}
	}
}
