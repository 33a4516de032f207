package cli

import (
	"cmp"
	"runtime"
	"runtime/debug"
)

type versionDoc struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// ReadVersion takes the stamped version, else what the Go tool recorded about the build.
func ReadVersion(stamped string) versionDoc {
	doc := versionDoc{Version: stamped, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				doc.Revision = s.Value
			}
		}
		if doc.Version == "" && info.Main.Version != "(devel)" {
			doc.Version = info.Main.Version
		}
	}
	doc.Version = cmp.Or(doc.Version, "dev")
	return doc
}
