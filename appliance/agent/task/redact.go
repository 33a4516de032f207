package task

import (
	"errors"
	"fmt"
	"hash/maphash"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"signalbox/appliance/kit/rawjson"
)

// RedactedMask is what stands in place of a redacted value, as a JSON literal.
const RedactedMask = `"[REDACTED]"`

// secretParts are found anywhere in a key once its letters are lower case and its separators are gone.
var secretParts = []string{"password", "passwd", "passphrase", "secret", "token", "apikey", "accesskey", "privatekey",
	"signingkey", "encryptionkey", "authorization", "credential", "cookie", "sessionid", "sessionkey", "connectionstring",
	"creditcard", "cardnumber", "socialsecurity", "bearer"}

// secretWords must be a whole word of the key: they are too short to be looked for inside other words.
var secretWords = []string{"pass", "pwd", "auth", "jwt", "dsn", "ssn", "cvv", "cvc", "hmac"}

// The exceptions are listed word by word, so that a key nobody thought of stays masked.
var (
	// plainWords contain one of secretParts by accident.
	plainWords = []string{"secretary", "secretaries", "secretariat", "secretarial", "secretion", "tokenize", "tokenizer", "tokenizers",
		"tokenise", "tokeniser", "tokenization", "tokenisation", "cookiecutter"}
	// tokenAmounts make the "tokens" after them those of a language model.
	tokenAmounts = []string{"max", "min", "num", "total", "prompt", "completion", "input", "output", "reasoning"}
	// factWords end a key that describes a secret; so do momentWords with "at" or "in".
	factWords = []string{"count", "streak", "total", "length", "size", "limit", "usage", "attempts", "failures", "ttl", "timeout",
		"seconds", "type", "method", "enabled", "required"}
	momentWords = []string{"created", "updated", "changed", "issued", "used", "rotated", "revoked", "expired", "expires"}
	// linkWords show that the last word is not what the key holds: tokens_by_type holds tokens.
	linkWords = []string{"by", "per", "for", "with", "and", "or", "to", "of"}
)

// Redactor scrubs the values of members whose key looks like that of a secret (agents D.5 step 1). The agent
// has redacted already; this is the second line, with the operator's own patterns. Safe for concurrent use.
type Redactor struct {
	extra []*regexp.Regexp
	seed  maphash.Seed
	// cache remembers verdicts by key: keys repeat in every event. It is direct-mapped, so its size is fixed and a peer
	// that sends ever new keys only costs itself time.
	cache [1024]atomic.Pointer[keyVerdict]
}

type keyVerdict struct {
	key    string
	secret bool
	fact   bool // readable as a fact about a secret, which a collection of texts is not
}

// maxCachedKey is the longest key, in bytes, whose verdict is remembered.
const maxCachedKey = 64

// NewRedactor compiles the extra patterns: RE2, matched without regard to case against the decoded key. Every bad
// pattern is reported.
func NewRedactor(extra []string) (*Redactor, error) {
	r := &Redactor{seed: maphash.MakeSeed()}
	var errs []error
	for i, p := range extra {
		re, err := regexp.Compile("(?i)" + p)
		if err != nil {
			errs = append(errs, fmt.Errorf("redaction pattern %d: %w", i+1, err))
			continue
		}
		r.extra = append(r.extra, re)
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return r, nil
}

// Append appends v with its secrets masked, keeping every other byte. When nothing is masked it appends nothing and
// changed is false: the caller keeps v.Raw().
func (r *Redactor) Append(dst []byte, v rawjson.Value) (out []byte, changed bool) {
	return rawjson.AppendRedacted(dst, v, func(key []byte, v rawjson.Value) bool {
		verdict := r.verdict(key)
		return verdict.secret || verdict.fact && holdsText(v)
	}, RedactedMask)
}

// holdsText reports whether there is a string somewhere inside a list or an object.
func holdsText(v rawjson.Value) (found bool) {
	rawjson.AppendEdited(nil, v, func(_ []byte, inner rawjson.Value) (string, bool) {
		found = found || inner.Kind() == rawjson.String
		return "", false
	})
	return found
}

// Text returns v as text with its secrets masked, in new memory.
func (r *Redactor) Text(v rawjson.Value) string {
	if out, changed := r.Append(nil, v); changed {
		return string(out)
	}
	return string(v.Raw())
}

// verdict reports whether a member with this key holds a secret. key is neither kept nor changed.
func (r *Redactor) verdict(key []byte) *keyVerdict {
	if len(key) > maxCachedKey {
		return r.judge(string(key))
	}
	slot := &r.cache[maphash.Bytes(r.seed, key)%uint64(len(r.cache))]
	if v := slot.Load(); v != nil && v.key == string(key) {
		return v
	}
	v := r.judge(string(key))
	slot.Store(v)
	return v
}

func (r *Redactor) judge(key string) *keyVerdict {
	words := splitKey(key)
	named := namesSecret(words)
	return &keyVerdict{key: key, fact: named || slices.Contains(words, "tokens"),
		secret: named && !describes(words) || slices.ContainsFunc(r.extra, func(re *regexp.Regexp) bool { return re.MatchString(key) })}
}

// namesSecret looks inside words too, because keys such as PGPASSWORD have no separators.
func namesSecret(words []string) bool {
	var flat strings.Builder
	for i, w := range words {
		switch {
		case slices.Contains(secretWords, w):
			return true
		case slices.Contains(plainWords, w) && !slices.Contains(words, "key"), // a tokenization_key is a secret
			w == "tokens" && i > 0 && slices.Contains(tokenAmounts, words[i-1]):
			flat.WriteByte(' ')
		default:
			flat.WriteString(w)
		}
	}
	return slices.ContainsFunc(secretParts, func(part string) bool { return strings.Contains(flat.String(), part) })
}

// describes reports whether the key names a fact about a secret, and not the secret: token_count, password_changed_at.
func describes(words []string) bool {
	n := len(words)
	if n < 2 || slices.ContainsFunc(words, func(w string) bool { return slices.Contains(linkWords, w) }) {
		return false
	}
	before, last := words[n-2], words[n-1]
	if last == "at" || last == "in" { // alone they may be countries: api_key_at
		return slices.Contains(momentWords, before)
	}
	return slices.Contains(factWords, last)
}

// splitKey returns the key's words in lower case: parted by separators and where a capital follows a small letter.
func splitKey(key string) (words []string) {
	var word strings.Builder
	end := func() {
		if word.Len() > 0 {
			words = append(words, word.String())
			word.Reset()
		}
	}
	small := false
	for i := 0; i < len(key); i++ {
		c := key[i]
		switch {
		case 'A' <= c && c <= 'Z':
			if small {
				end()
			}
			small = false
			c += 'a' - 'A'
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9', c >= 0x80:
			small = true
		default:
			end()
			small = false
			continue
		}
		word.WriteByte(c)
	}
	end()
	return words
}
