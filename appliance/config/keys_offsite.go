package config

import (
	"errors"
	"net/url"
	"regexp"
	"strings"

	"filippo.io/age"
)

// Offsite is the [offsite] section: the S3 bucket that backups are copied to.
type Offsite struct {
	Endpoint        string `toml:"endpoint"`
	Bucket          string `toml:"bucket"`
	Prefix          string `toml:"prefix"`
	Region          string `toml:"region"`
	AccessKeyID     Secret `toml:"access_key_id"`
	SecretAccessKey Secret `toml:"secret_access_key"`
	// EncryptionKey is an age identity; when empty the server makes one in its data directory.
	EncryptionKey Secret `toml:"encryption_key"`
}

// Enabled reports whether backups go off-site.
func (o Offsite) Enabled() bool { return o.Bucket != "" }

// Origin is the scheme and host of the endpoint.
func (o Offsite) Origin() string {
	origin, _ := splitEndpoint(o.Endpoint)
	return origin
}

// splitEndpoint accepts what providers print: some leave out the scheme, and some append the bucket.
func splitEndpoint(s string) (origin, path string) {
	scheme, rest, ok := strings.Cut(s, "://")
	if !ok {
		scheme, rest = "https", s
	}
	host, path, _ := strings.Cut(rest, "/")
	return scheme + "://" + host, strings.TrimSuffix(path, "/")
}

func bindOffsite(o *Offsite) []binding {
	const credential = "printable characters without spaces, or empty"
	return []binding{
		key("offsite.endpoint", textValue{p: &o.Endpoint, text: "a host name or an https or http URL, or empty", ok: optional(checkEndpoint)},
			"URL of the S3-compatible store.",
			"Take it as your provider prints it, with or without the bucket's name."),
		key("offsite.bucket", matching(&o.Bucket, `^[A-Za-z0-9][\w.-]{1,61}[A-Za-z0-9]$`, "a bucket name of 3 to 63 letters, digits, dots and hyphens"),
			"Existing bucket that backups are copied to; empty turns off-site backups off.",
			"Set it to survive the loss of the machine."),
		key("offsite.prefix", matching(&o.Prefix, `^(\w[\w.-]*/?)+$`, "a relative path of letters, digits, dots and hyphens"),
			"Folder in the bucket; empty means its top.",
			"Set it when the bucket also holds other things."),
		key("offsite.region", matching(&o.Region, `^[\w-]+$`, "a region name such as eu-central-1"),
			"Region of the bucket; empty means that the store is asked.",
			"Set it if your provider names one."),
		key("offsite.access_key_id", secretValue{p: &o.AccessKeyID, text: credential, judge: checkCredential},
			"ID of an access key that may list, read, write and delete objects in the bucket.",
			"Make a key for this bucket alone.", secret),
		key("offsite.secret_access_key", secretValue{p: &o.SecretAccessKey, text: credential, judge: checkCredential},
			"Secret of that access key.",
			"Best set by secret_access_key_file.", secret),
		key("offsite.encryption_key", secretValue{p: &o.EncryptionKey, text: "a key that begins with AGE-SECRET-KEY-1, or empty", judge: checkAgeKey},
			"Key that encrypts and authenticates off-site backups; empty means one is generated in offsite.key in the data directory.",
			"Set it to keep it apart from the data. Never give two installations the same one.", secret),
	}
}

// matching is an optional text. Its errors do not repeat it, because credentials get pasted into the wrong line.
func matching(p *string, pattern, rule string) textValue {
	return textValue{p: p, text: rule + ", or empty", ok: optional(func(s string) error {
		if !regexp.MustCompile(pattern).MatchString(s) {
			return errors.New("must be " + rule)
		}
		return nil
	})}
}

func checkEndpoint(s string) error {
	origin, _ := splitEndpoint(s)
	u, err := url.Parse(origin)
	bareWord := !strings.ContainsAny(s, ".:") // more likely a region or a credential than a host
	if err != nil || bareWord || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" || origin != u.Scheme+"://"+u.Host {
		return errors.New("must be a host name or an https or http URL without user and password, such as https://s3.example.com")
	}
	return nil
}

func checkCredential(s Secret) error {
	if strings.ContainsFunc(s.Reveal(), func(r rune) bool { return r <= ' ' || r > '~' }) {
		return errors.New("must consist of printable ASCII characters without spaces")
	}
	return nil
}

func checkAgeKey(s Secret) error {
	if _, err := age.ParseX25519Identity(s.Reveal()); err != nil {
		return errors.New("must be one line that begins with AGE-SECRET-KEY-1, as in offsite.key or from age-keygen")
	}
	return nil
}

// offsite refuses half of the settings, with which an operator would count on backups that are never sent.
func (v *validator) offsite() {
	o := v.c.Offsite
	if o.Endpoint == "" && o.Bucket == "" || !v.fine("offsite.endpoint", "offsite.bucket") {
		return
	}
	_, path := splitEndpoint(o.Endpoint)
	if path != "" && o.Bucket != "" && path != o.Bucket {
		v.add("offsite.endpoint", "must have no path other than the name in offsite.bucket; a folder belongs in offsite.prefix")
	}
	for _, k := range [][2]string{{"offsite.endpoint", o.Endpoint}, {"offsite.bucket", o.Bucket},
		{"offsite.access_key_id", o.AccessKeyID.Reveal()}, {"offsite.secret_access_key", o.SecretAccessKey.Reveal()}} {
		if k[1] == "" && v.fine(k[0]) {
			v.add(k[0], "must be set for off-site backups; to turn them off, leave offsite.endpoint and offsite.bucket empty")
		}
	}
}
