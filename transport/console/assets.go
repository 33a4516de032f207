package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
)

//go:embed asset icon view
var files embed.FS

// bundles are served as one file each, to save requests. Every other file of asset/ is served by itself.
var bundles = map[string][]string{
	"console.css": {"asset/style/*.css"},
	"console.js":  {"asset/vendor/htmx.min.js", "asset/vendor/hx-sse.min.js", "asset/shell/*.js"},
	"room.js":     {"asset/room/*.js"},
}

var assetTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

// assets are served under names with their digest, so browsers may keep them for good.
type assets struct {
	names map[string]string // the served name, by the path in asset/
	files map[string]asset  // by the served name
}

type asset struct {
	text    []byte
	gzipped func() []byte
}

var loadAssets = sync.OnceValue(func() assets {
	a := assets{names: map[string]string{}, files: map[string]asset{}}
	bundled := map[string]bool{}
	for name, patterns := range bundles {
		var text []byte
		for _, file := range embedded(patterns...) {
			text, bundled[file] = append(append(text, withoutComments(file)...), '\n'), true
		}
		a.add(name, text)
	}
	for _, file := range embedded("asset/*", "asset/*/*") {
		if assetTypes[filepath.Ext(file)] != "" && !bundled[file] {
			a.add(strings.TrimPrefix(file, "asset/"), contentOf(file))
		}
	}
	return a
})

func embedded(patterns ...string) (names []string) {
	for _, pattern := range patterns {
		found, _ := fs.Glob(files, pattern) // the patterns are constants
		names = append(names, found...)
	}
	return names
}

func contentOf(name string) []byte {
	text, _ := files.ReadFile(name) // embedded has listed it
	return text
}

var scriptComment = regexp.MustCompile(`(?m)^ *//.*$`)

// withoutComments empties the comment lines of our own bundled scripts, so that explaining them costs visitors nothing.
func withoutComments(name string) []byte {
	if strings.HasPrefix(name, "asset/shell/") || strings.HasPrefix(name, "asset/room/") {
		return scriptComment.ReplaceAll(contentOf(name), nil)
	}
	return contentOf(name)
}

func (a assets) add(name string, text []byte) {
	ext := filepath.Ext(name)
	served := fmt.Sprintf("%s.%.6x%s", strings.TrimSuffix(filepath.Base(name), ext), sha256.Sum256(text), ext)
	a.names[name] = served
	a.files[served] = asset{text, sync.OnceValue(func() []byte {
		z, _ := gzip.NewWriterLevel(nil, gzip.BestCompression) // the level is valid, and its cost is paid once
		return compressWith(z, text)
	})}
}

func (c *Console) assetURL(name string) (string, error) {
	served, ok := c.assets().names[name]
	if !ok {
		return "", fmt.Errorf("no asset %q", name)
	}
	return c.url("asset", served), nil
}

func (c *Console) serveAsset(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	a, ok := c.assets().files[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", assetTypes[filepath.Ext(name)])
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	if chooseGzip(w, r) {
		a.text = a.gzipped()
	}
	_, _ = w.Write(a.text) // the browser has gone
}

// chooseGzip reports whether the answer is to be compressed, and sets the headers that say so.
func chooseGzip(w http.ResponseWriter, r *http.Request) bool {
	w.Header().Add("Vary", "Accept-Encoding")
	for coding := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		if strings.TrimSpace(coding) == "gzip" {
			w.Header().Set("Content-Encoding", "gzip")
			return true
		}
	}
	return false
}

var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

func compress(text []byte) []byte {
	z := compressors.Get().(*gzip.Writer)
	defer compressors.Put(z)
	return compressWith(z, text)
}

func compressWith(z *gzip.Writer, text []byte) []byte {
	var buf bytes.Buffer
	z.Reset(&buf)
	_, _ = z.Write(text) // into memory
	_ = z.Close()
	return buf.Bytes()
}
