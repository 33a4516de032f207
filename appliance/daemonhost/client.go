package daemonhost

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/rs/zerolog"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/verify"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/filemode"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/torrent/qbittorrent"
	"signalbox/transport/torrent/transmission"
)

// maxSecretFile bounds a file that is taken for a password.
const maxSecretFile = 4 << 10

// ReadClientSecret reads the password or API key that the configuration names; it is zero if that names none. No error tells what
// is in the file.
func ReadClientSecret(b *daemonconfig.Backend) (secret.Text, error) {
	key, file := "backend.password_file", b.PasswordFile
	if b.APIKeyFile != "" {
		key, file = "backend.api_key_file", b.APIKeyFile
	}
	if file == "" {
		return secret.Text{}, nil
	}
	st, err := os.Stat(file)
	switch {
	case err != nil:
		return secret.Text{}, fmt.Errorf("%s: %w", key, err)
	case !st.Mode().IsRegular():
		return secret.Text{}, fmt.Errorf("%s: %s is not a regular file", key, file)
	case filemode.Exposed(file, st):
		return secret.Text{}, fmt.Errorf("%s: %s has mode %04o: others can read it, make it 0600", key, file, st.Mode().Perm())
	}
	text, err := input.ReadFile(file, maxSecretFile)
	if err != nil {
		return secret.Text{}, fmt.Errorf("%s: %w", key, err)
	}
	// Spaces may be part of a password.
	if text = strings.TrimRight(text, "\r\n"); text == "" || strings.ContainsAny(text, "\r\n") {
		return secret.Text{}, fmt.Errorf("%s: %s must hold one line", key, file)
	}
	return secret.NewText(text), nil
}

// driver is the wire to a torrent client.
type driver interface {
	client.Driver
	Close()
}

// newDriver makes no call.
func newDriver(b *daemonconfig.Backend, s secret.Text) (driver, error) {
	switch {
	case b.Kind == daemonconfig.Transmission:
		return transmission.New(transmission.Options{URL: b.URL, Username: b.User, Password: s})
	case b.APIKeyFile != "":
		return qbittorrent.New(qbittorrent.Options{URL: b.URL, APIKey: s})
	}
	return qbittorrent.New(qbittorrent.Options{URL: b.URL, Username: b.User, Password: s})
}

func clientOptions(b *daemonconfig.Backend, d driver, roots []opened) client.Options {
	o := client.Options{Driver: d, TorrentsDir: b.TorrentsDir}
	for _, p := range b.Paths {
		o.Paths = append(o.Paths, client.Mapping(p))
	}
	for _, r := range roots {
		if r.Kind == daemonconfig.Content {
			o.Roots = append(o.Roots, client.Root{ID: r.ID, Dir: r.dir})
		}
	}
	return o
}

// openClient makes the backend over a torrent client. It does not call the client, which may come later than the daemon: what is
// announced goes by its kind alone, and a preview learns the rest.
func (h *Host) openClient() (*content, error) {
	c := h.o.Config
	s, err := ReadClientSecret(&c.Backend)
	if err != nil {
		return nil, err
	}
	d, err := newDriver(&c.Backend, s)
	if err != nil {
		return nil, fmt.Errorf("backend: %w", err)
	}
	h.driver = d
	o := clientOptions(&c.Backend, d, h.roots.list)
	o.Cache, o.Clock, o.Verify = h.hashCache(), h.o.QuietWith, verify.Options{BytesPerSecond: c.Work.ReadRate.Bytes()}
	b, err := client.New(o)
	if err != nil {
		return nil, fmt.Errorf("backend: %w", err)
	}
	own := archive.CapV2
	if c.Backend.Kind == daemonconfig.Transmission {
		own = archive.CapPaddingSynthesis
	}
	watched := &watchedClient{Backend: b, log: h.log}
	return &content{Backend: b, inventory: watched, client: watched.Describe, refused: func() []error { return nil },
		capabilities: []string{archive.CapAddVerified, archive.CapExportMetainfo, archive.CapVerifyPieces, own}}, nil
}

// watchedClient logs when a torrent client goes and comes, once each time.
type watchedClient struct {
	*client.Backend
	log zerolog.Logger
	mu  sync.Mutex
	why string // it cannot be used; "": it can
}

func (w *watchedClient) saw(err error) {
	why := ""
	if err != nil {
		if backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_BACKEND_UNAVAILABLE {
			return
		}
		why = backend.Detail(err).GetMessage()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case why == w.why:
	case why == "":
		w.log.Info().Msg("the torrent client is back")
	default:
		w.log.Warn().Str("why", why).Msg("the torrent client cannot be used; jobs wait for it")
	}
	w.why = why
}

// Describe implements backend.Backend.
func (w *watchedClient) Describe(ctx context.Context) (backend.Description, error) {
	d, err := w.Backend.Describe(ctx)
	w.saw(err)
	return d, err
}

// FindResources implements backend.Finder.
func (w *watchedClient) FindResources(ctx context.Context, wanted backend.Wanted) (*backend.Listing, error) {
	list, err := w.Backend.FindResources(ctx, wanted)
	w.saw(err)
	return list, err
}

// ListResources implements backend.Backend.
func (w *watchedClient) ListResources(ctx context.Context) (*backend.Listing, error) {
	list, err := w.Backend.ListResources(ctx)
	w.saw(err)
	return list, err
}
