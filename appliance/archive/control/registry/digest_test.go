package registry

import "testing"

func TestAByteOrderMarkIsNoPartOfAToken(t *testing.T) {
	if plain := DigestOf([]byte("token")); DigestOf([]byte("\uFEFFtoken")) != plain || DigestOf([]byte("xtoken")) == plain {
		t.Error("only the mark may be left out of the digest")
	}
}

func TestQuotesAroundATokenDoNotCount(t *testing.T) {
	for token, same := range map[string]bool{`"token"`: true, `'token'`: true, `"token'`: false, `"token`: false} {
		if got := DigestOf([]byte(token)) == DigestOf([]byte("token")); got != same {
			t.Errorf("%s counts as the plain token: %v", token, got)
		}
	}
}
