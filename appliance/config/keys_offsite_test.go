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
		{"offsite.endpoint", func(o *Offsite) { o.Endpoint = "s3.example.com" }},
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
