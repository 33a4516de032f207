package config

import (
	"maps"
	"net/url"
	"slices"
	"strings"
)

const replicaKey = "backup.litestream_replica"

// StorageOverrides are settings of the bucket and the replica that the operator gives to a recovery. They hold secrets.
type StorageOverrides struct {
	// Origins says, by key, where each came from.
	Origins map[string]Origin
	// Ignored are the file's other settings that are not at their default.
	Ignored []string

	settings map[string]string
}

func isStorageKey(path string) bool { return strings.HasPrefix(path, "offsite.") || path == replicaKey }

// ReadStorageOverrides reads a configuration file, which may be "", and then the variables.
func ReadStorageOverrides(file string, env []string) (StorageOverrides, error) {
	o := StorageOverrides{Origins: map[string]Origin{}, settings: map[string]string{}}
	l := newLoader(env)
	if file != "" {
		l.readFile(file)
	}
	for _, b := range changed(l.cfg) {
		if !isStorageKey(b.Path) && b.Path != "data_dir" {
			o.Ignored = append(o.Ignored, b.Path)
		}
	}
	fileNamesBucket := l.cfg.Offsite.Enabled()
	l.applyEnv(nil)
	for _, b := range l.keys {
		origin := l.origins.Of(b.Path)
		if !isStorageKey(b.Path) || origin.Kind == FromDefault {
			continue
		}
		// The example file has every key with an empty value, so that counts only where it describes a bucket of the file's own.
		mayBeEmpty := fileNamesBucket && (b.Path == "offsite.prefix" || b.Path == "offsite.region")
		if err := b.check(); err != nil {
			l.problem(b.Path, origin.String(), "%s", err)
		} else if b.exported() != "" || mayBeEmpty {
			o.settings[b.Path], o.Origins[b.Path] = b.exported(), origin
		}
	}
	problems := slices.DeleteFunc(l.problems, func(p Problem) bool {
		unreadable := p.Path == file || strings.HasPrefix(p.Path, file+":")
		return !unreadable && !isStorageKey(p.Path) && !strings.HasPrefix(p.Path, "SIGNALBOX_OFFSITE_")
	})
	if len(problems) > 0 {
		return o, &InvalidError{problems}
	}
	return o, nil
}

// Import is the function Import with the overrides on top.
func (o StorageOverrides) Import(settings map[string]string) (*Config, error) {
	merged := map[string]string{}
	maps.Copy(merged, settings)
	// A replica in the off-site bucket moves with it.
	replica, err := url.Parse(settings[replicaKey])
	bucket := o.settings["offsite.bucket"]
	if err == nil && bucket != "" && replica.Scheme == "s3" && replica.Host == settings["offsite.bucket"] && !replica.Query().Has("endpoint") {
		replica.Host = bucket
		merged[replicaKey] = replica.String()
	}
	origin, formerBucket := splitEndpoint(settings["offsite.endpoint"])
	if bucket != "" && formerBucket != "" {
		merged["offsite.endpoint"] = origin
	}
	maps.Copy(merged, o.settings)
	c, err := Import(merged)
	if err != nil {
		return nil, err
	}
	problems := slices.DeleteFunc(validate(c, &Origins{byPath: o.Origins}, nil), func(p Problem) bool { return !isStorageKey(p.Path) })
	if len(problems) > 0 {
		return nil, &InvalidError{problems}
	}
	return c, nil
}
