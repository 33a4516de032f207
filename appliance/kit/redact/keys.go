// Package redact masks secrets: by key, where a JSON member is named like one, and by value, where a text contains one.
// Ingest, notifications, proposals and MCP tools all use it, so they agree on what a secret is.
package redact

import (
	"errors"
	"fmt"
	"hash/maphash"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
)

// Revision must be raised when the rules mask more. What is stored is then masked again.
const Revision = "2"

// Mask stands in place of a secret. Agents use the same text.
const Mask = MaskPrefix + "]"

// MaskPrefix also begins the other masks of agents, such as [REDACTED:truncated].
const MaskPrefix = "[REDACTED"

// secretParts are found anywhere in a key once its letters are lower case and its separators are gone.
var secretParts = []string{"password", "passwd", "passphrase", "secret", "token", "apikey", "accesskey", "privatekey",
	"signingkey", "encryptionkey", "authorization", "credential", "cookie", "sessionid", "sessionkey", "connectionstring",
	"creditcard", "cardnumber", "socialsecurity", "bearer"}

// secretWords must be a whole word of the key: they are too short to be looked for inside other words.
var secretWords = []string{"pass", "pwd", "auth", "jwt", "dsn", "ssn", "cvv", "cvc", "hmac", "pin", "pincode", "otp", "totp"}

// labelEndings are further names of secrets inside texts.
var labelEndings = []string{"secretkey", "accountkey", "authkey", "credentials", "pincode", "otpcode"}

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

// Redactor masks secrets. The zero value has no extra patterns. Safe for concurrent use.
type Redactor struct {
	extra []*regexp.Regexp
	// cache remembers verdicts by key: keys repeat in every event. It is direct-mapped, so its size is fixed and a peer
	// that sends ever new keys only costs itself time.
	cache [1024]atomic.Pointer[keyVerdict]
}

var cacheSeed = maphash.MakeSeed()

type keyVerdict struct {
	key    string
	secret bool
	fact   bool // readable as a fact about a secret, which a collection of texts is not
	label  bool // ends in the name of a secret, so it announces one even in a sentence: db_password, but not auth_service
	card   bool // see cardWords
	iban   bool // secret only because it ends in that word. A mistyped IBAN is not found by its form
}

// maxCachedKey is the longest key, in bytes, whose verdict is remembered.
const maxCachedKey = 64

// New compiles the extra patterns: RE2, matched without regard to case against the decoded key. Every bad
// pattern is reported.
func New(extra []string) (*Redactor, error) {
	r := &Redactor{}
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

// verdict reports whether a member with this key holds a secret. key is neither kept nor changed.
func (r *Redactor) verdict(key []byte) *keyVerdict {
	if len(key) > maxCachedKey {
		return r.judge(string(key))
	}
	slot := &r.cache[maphash.Bytes(cacheSeed, key)%uint64(len(r.cache))]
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
	extra := slices.ContainsFunc(r.extra, func(re *regexp.Regexp) bool { return re.MatchString(key) })
	iban := !named && !extra && len(words) > 0 && words[len(words)-1] == "iban"
	return &keyVerdict{key: key, fact: named || slices.Contains(words, "tokens"), secret: extra || iban || named && !describes(words),
		label: extra || iban || endsInSecret(words), card: mayNameCard(words), iban: iban}
}

func endsInSecret(words []string) bool {
	if len(words) == 0 {
		return false
	}
	flat, last := strings.Join(words, ""), words[len(words)-1]
	ends := func(part string) bool { return strings.HasSuffix(flat, part) }
	return last == "pw" || slices.Contains(secretWords, last) || slices.ContainsFunc(secretParts, ends) || slices.ContainsFunc(labelEndings, ends)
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
