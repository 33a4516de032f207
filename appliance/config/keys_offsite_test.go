package config

import (
	"strings"
	"testing"
)

func TestOffsiteSettings(t *testing.T) {
	for _, c := range []struct {
		refused string
		change  func(*Offsite)
	}{
		{"", func(*Offsite) {}},
		{"", func(o *Offsite) { o.Endpoint, o.Bucket = "", "" }},
		{"offsite.endpoint", func(o *Offsite) { o.Endpoint = "" }},
		{"offsite.endpoint", func(o *Offsite) { o.Endpoint = "s3://backups" }},
		{"offsite.endpoint", func(o *Offsite) { o.Endpoint = "https://id:hunter2@s3.example.com" }},
		{"offsite.endpoint", func(o *Offsite) { o.Endpoint = "https://s3.example.com/bucket" }},
		{"offsite.bucket", func(o *Offsite) { o.Bucket = "" }},
		{"offsite.bucket", func(o *Offsite) { o.Bucket = "s3://hunter2" }},
		{"offsite.prefix", func(o *Offsite) { o.Prefix = "a/../b" }},
		{"offsite.access_key_id", func(o *Offsite) { o.AccessKeyID = Secret{} }},
		{"offsite.secret_access_key", func(o *Offsite) { o.SecretAccessKey = NewSecret("hunter2 ") }},
		{"offsite.encryption_key", func(o *Offsite) { o.EncryptionKey = NewSecret("hunter2") }},
	} {
		cfg := Default()
		cfg.Offsite = Offsite{Endpoint: "https://s3.example.com:9000/", Bucket: "backups", Prefix: "prod/eu/",
			AccessKeyID: NewSecret("id"), SecretAccessKey: NewSecret("hunter2")}
		c.change(&cfg.Offsite)
		got := ""
		if err := cfg.Validate(); err != nil {
			got = err.Error()
		}
		if key, _, _ := strings.Cut(got, ":"); key != c.refused || strings.Contains(got, "hunter2") || strings.Contains(got, "\n") {
			t.Errorf("%+v: got %q, want one refusal of %q", cfg.Offsite, got, c.refused)
		}
	}
}

func TestEndpointsAsProvidersPrintThem(t *testing.T) {
	for printed, want := range map[string]string{
		"s3.us-west-004.backblazeb2.com":                "https://s3.us-west-004.backblazeb2.com",
		"fsn1.your-objectstorage.com":                   "https://fsn1.your-objectstorage.com",
		"https://0123.r2.cloudflarestorage.com/backups": "https://0123.r2.cloudflarestorage.com",
		"https://backups.fra1.digitaloceanspaces.com":   "https://backups.fra1.digitaloceanspaces.com",
		"https://s3.gra.io.cloud.ovh.net/":              "https://s3.gra.io.cloud.ovh.net",
		"nas:9000":                                      "https://nas:9000",
		"http://[::1]:3900/backups/":                    "http://[::1]:3900",
	} {
		kit := map[string]string{"offsite.endpoint": printed, "offsite.bucket": "backups", "offsite.access_key_id": "id", "offsite.secret_access_key": "key"}
		for _, overrides := range []map[string]string{nil, {"offsite.bucket": "moved"}} {
			c, err := StorageOverrides{settings: overrides}.Import(kit)
			if err != nil || c.Offsite.Origin() != want {
				t.Errorf("%s with %v: want %s: %v", printed, overrides, want, err)
			}
		}
	}
}
