// Package offsite keeps encrypted copies of backups in an S3 bucket, and the record of which server owns them.
//
// Each encryption key has a folder of its own, so installations that share a bucket never meet:
//
//	backups/ID          the manifest, written last and removed first: a backup exists exactly while it does
//	databases/ID/NAME   the database, in parts that no other backup shares
//	attachments/NAME    the parts of attachments, shared by all backups
//	owners/N-ID         claims of ownership, of which the highest counts
//	owners/0/ID         histories: which backups and replicas are whose
//
// An object is zstd inside age, followed by an HMAC of its name and that ciphertext, because age alone does not prove who wrote
// it. Each NAME is an HMAC too, so a listing tells an upload what is left to send and tells others nothing.
package offsite

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/s3"
)

// Names of files in the data directory.
const (
	KeyFile   = "offsite.key"
	StateFile = "offsite.json"
)

const (
	folderPrefix = "signalbox-"

	dirManifests   = "backups/"
	dirDatabases   = "databases/"
	dirAttachments = "attachments/"
	dirOwners      = "owners/"

	// partSize is what an interruption costs, and what is in memory at a time. It is part of the format.
	partSize = 4 << 20
)

// ErrDamaged says that the store responded, but not with what was sent to it. Another backup may still be good.
var ErrDamaged = errors.New("is missing, damaged or forged")

// NewKey makes an encryption key. It does not derive from the master secret, so that backups outlast a rotation.
func NewKey() secret.Text {
	//lint:ignore SA1019 This is the documented form of the key. The public half, which a quantum attack needs, is never shown or stored.
	identity, _ := age.GenerateX25519Identity() // crypto/rand never fails
	return secret.NewText(identity.String())
}

// Store is one installation's folder in a bucket. Safe for concurrent use.
type Store struct {
	bucket   objects
	identity *age.X25519Identity
	macKey   []byte
	keyID    string
	folder   string // ends in a slash
	location string
	old      *oldVersions // nil unless ReadOldVersions was called
}

func newStore(key secret.Text) (*Store, error) {
	identity, err := age.ParseX25519Identity(key.Reveal())
	if err != nil {
		return nil, errors.New("the encryption key of off-site backups must be one line that begins with AGE-SECRET-KEY-1")
	}
	s := &Store{identity: identity, macKey: []byte("signalbox-offsite-v1:" + identity.String())}
	s.keyID = s.blind("key", nil)[:16]
	return s, nil
}

// Open makes no request.
func Open(c config.Offsite, key secret.Text) (*Store, error) {
	s, err := newStore(key)
	if err != nil {
		return nil, err
	}
	s.folder = path.Join(c.Prefix, folderPrefix+s.keyID) + "/"
	s.location = c.Origin() + "/" + path.Join(c.Bucket, s.folder)
	if s.bucket, err = s3.Open(c); err != nil {
		return nil, err
	}
	return s, nil
}

// Close drops idle connections.
func (s *Store) Close() { s.bucket.Close() }

// String is the folder's URL.
func (s *Store) String() string { return s.location }

func (s *Store) mac(label string, content []byte) []byte {
	h := hmac.New(sha256.New, s.macKey)
	fmt.Fprintf(h, "%d:%s", len(label), label)
	h.Write(content)
	return h.Sum(nil)
}

// blind names content without giving it away.
func (s *Store) blind(label string, content []byte) string {
	return hex.EncodeToString(s.mac("name "+label, content)[:16])
}

// encoders lets the garbage collector have their tables between backups.
var encoders = sync.Pool{New: func() any {
	e, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20)) // fails only for bad options
	return e
}}

func (s *Store) put(ctx context.Context, name string, content []byte) error {
	encoder := encoders.Get().(*zstd.Encoder)
	packed := encoder.EncodeAll(content, nil)
	encoders.Put(encoder)
	sealed := bytes.NewBuffer(make([]byte, 0, len(packed)+4096))
	w, err := age.Encrypt(sealed, s.identity.Recipient())
	if err != nil {
		return err
	}
	_, err = w.Write(packed)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	sealed.Write(s.mac("object "+name, sealed.Bytes()))
	return s.bucket.Put(ctx, s.folder+name, sealed.Bytes())
}

func (s *Store) get(ctx context.Context, name string) ([]byte, error) {
	sealed, err := s.bucket.Get(ctx, s.folder+name)
	if err != nil && !errors.Is(err, s3.ErrNotFound) {
		return nil, err
	}
	content, err := s.unseal(name, sealed)
	if errors.Is(err, ErrDamaged) {
		return s.getOld(ctx, name)
	}
	return content, err
}

func (s *Store) unseal(name string, sealed []byte) ([]byte, error) {
	end := len(sealed) - sha256.Size
	if end < 0 || !hmac.Equal(sealed[end:], s.mac("object "+name, sealed[:end])) {
		return nil, s.damaged(name)
	}
	packed, err := age.Decrypt(bytes.NewReader(sealed[:end]), s.identity)
	if err != nil {
		return nil, s.damaged(name)
	}
	decoder, err := zstd.NewReader(packed, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	var content bytes.Buffer
	if _, err := decoder.WriteTo(&content); err != nil {
		return nil, s.damaged(name)
	}
	return content.Bytes(), nil
}

func (s *Store) damaged(name string) error {
	return fmt.Errorf("the object %s%s %w", s.folder, name, ErrDamaged)
}

func (s *Store) putJSON(ctx context.Context, name string, v any) error {
	content, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return s.put(ctx, name, content)
}

func (s *Store) getJSON(ctx context.Context, name string, v any) error {
	content, err := s.get(ctx, name)
	if err != nil {
		return err
	}
	return json.Unmarshal(content, v)
}

// listing is sorted names below the folder.
type listing []string

func (l listing) has(name string) bool {
	_, found := slices.BinarySearch(l, name)
	return found
}

func (s *Store) list(ctx context.Context, dirs ...string) (own listing, err error) {
	for _, dir := range dirs {
		names, err := s.listBelow(ctx, dir, dir)
		if err != nil {
			return nil, err
		}
		own = append(own, names...)
	}
	slices.Sort(own)
	return own, nil
}

// listBelow lists parent once, and returns what it has in dirs.
func (s *Store) listBelow(ctx context.Context, parent string, dirs ...string) (own listing, err error) {
	objects, err := s.bucket.List(ctx, s.folder+parent)
	if err != nil {
		return nil, err
	}
	for _, object := range objects {
		for _, dir := range dirs {
			if name, ok := s.ownName(object, dir); ok {
				own = append(own, name)
			}
		}
	}
	slices.Sort(own)
	return own, nil
}

// ownName rejects what cannot be ours, such as the folder markers of other tools. So a name is safe to print and to delete.
func (s *Store) ownName(object, dir string) (string, bool) {
	const alphabet = "0123456789abcdefTZ-/"
	rest, ok := strings.CutPrefix(object, s.folder+dir)
	return dir + rest, ok && strings.Trim(rest, alphabet) == "" && !strings.HasSuffix(object, "/")
}
