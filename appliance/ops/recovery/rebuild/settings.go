package rebuild

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/recovery"
	"signalbox/store"
)

// Settings says what the recovered server is configured with.
type Settings struct {
	Config  *config.Config // before its paths are fitted to this machine
	FromKit bool           // and not from the copy
	// Differing are the keys in which the kit and the copy differ.
	Differing []string
	// Stale says why they may be out of date, which pauses pruning; "" if nothing suggests so.
	Stale string
}

// fetchWithSettings returns the checked copy, and leaves the kit, the configuration and the bucket as the server will have them.
func (r *run) fetchWithSettings(ctx context.Context) (file string, err error) {
	given := r.Kit
	fetch := func() error {
		r.Skipped, r.Unusable, r.restores = nil, nil, nil
		file, err = r.fetchSelected(ctx)
		if err != nil {
			return err
		}
		return r.chooseSettings(ctx, given, file)
	}
	if err := fetch(); err != nil {
		return "", err
	}
	if r.widenSearch() {
		r.Say("the copy names a bucket or replica that the kit does not; looking there for newer data")
		if r.Source.Kind == Directory {
			if err := r.openBucket(r.cfg.Offsite); err != nil {
				return "", err
			}
		}
		if err := fetch(); err != nil {
			return "", err
		}
	}
	searched := r.cfg.Offsite
	r.cfg = r.Settings.Config
	r.saySettings()
	return file, r.openServersBucket(ctx, searched)
}

// chooseSettings takes those of the copy, unless it has none or the kit was saved later.
func (r *run) chooseSettings(ctx context.Context, given *recovery.Kit, file string) error {
	var stored *recovery.Kit
	err := store.ReadCopy(ctx, file, func(tx store.Reader) (err error) {
		stored, err = given.Stored(tx)
		return err
	})
	if err != nil {
		return fmt.Errorf("the settings in %s: %w", r.Source.Name, err)
	}
	r.Kit, r.Settings = given, Settings{FromKit: true}
	if stored != nil {
		r.Settings.Differing = differing(given.Settings, stored.Settings)
		r.Settings.FromKit = given.CreatedAt.After(stored.CreatedAt) && given.CreatedAt.After(r.Source.At)
	}
	if !r.Settings.FromKit {
		stored.Data = overlay(given.Data, stored.Data)
		stored.Files = overlay(given.Files, stored.Files)
		r.Kit = stored
	}
	r.Settings.Stale = r.staleBecause(stored != nil)
	r.Settings.Config, err = r.Overrides.Import(r.Kit.Settings)
	if err != nil {
		return fmt.Errorf("the settings in %s: %w", r.Source.Name, err)
	}
	return nil
}

func (r *run) staleBecause(copyHasSettings bool) string {
	fromKit := "they come from the kit of " + r.Kit.CreatedAt.UTC().Format("2006-01-02")
	switch {
	case !copyHasSettings:
		return fromKit + ", because the backup carries none"
	case r.Settings.FromKit && len(r.Settings.Differing) > 0:
		return fromKit + ", and the backup is older and has others"
	case r.Kit.PruningPaused:
		return "nobody had confirmed them on the lost server"
	case len(r.Skipped) > 0 || r.namedAnOlderBackup() || r.selectedAnOlderCopy():
		return "a copy that may be newer was not used"
	}
	return ""
}

func (r *run) selectedAnOlderCopy() bool {
	return r.Selection != (Selection{}) && r.chosen.Newest().At.After(r.Source.At)
}

func (r *run) namedAnOlderBackup() bool {
	if r.From != r.Source.Name {
		return false
	}
	beside, _ := backup.Directory{Dir: filepath.Dir(r.From)}.List() // newest first
	return slices.IndexFunc(beside, func(f backup.File) bool { return filepath.Base(f.Path) == filepath.Base(r.From) }) > 0
}

// widenSearch adds a bucket or replica that was set up after the kit was saved. The place of the copy at hand stays in the search.
func (r *run) widenSearch() (widened bool) {
	if r.From != "" && !r.fromBucketCopy || r.Source.Kind == Litestream {
		return false
	}
	was, is := r.cfg.Offsite, r.Settings.Config.Offsite
	moved := is.Endpoint != was.Endpoint || is.Bucket != was.Bucket || is.Prefix != was.Prefix
	gotKey := r.bucket == nil && r.encryptionKey(is).Reveal() != ""
	if r.Source.Kind == Directory && is.Enabled() && (moved || gotKey) {
		r.cfg.Offsite, widened = is, true
	}
	replica := r.Settings.Config.Backup.LitestreamReplica
	if replica != "" && replica != r.cfg.Backup.LitestreamReplica && r.Litestream != "" {
		r.cfg.Backup.LitestreamReplica, widened = replica, true
	}
	r.generation = max(r.generation, r.Kit.ReplicaGeneration)
	return widened
}

func (r *run) saySettings() {
	if len(r.Settings.Differing) > 0 {
		newer := "copy"
		if r.Settings.FromKit {
			newer = "kit"
		}
		r.Say("the kit and the copy differ in %s; the %s is newer, so its settings are used", strings.Join(r.Settings.Differing, ", "), newer)
	}
	if r.Settings.Stale != "" {
		r.Say("warning: the settings may be stale: %s", r.Settings.Stale)
	}
}

func overlay(below, above map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, below)
	maps.Copy(all, above)
	return all
}

func differing(a, b map[string]string) []string {
	keys := slices.Sorted(maps.Keys(overlay(a, b)))
	return slices.DeleteFunc(keys, func(key string) bool {
		inA, hasA := a[key]
		inB, hasB := b[key]
		return inA == inB && hasA == hasB
	})
}
