package agentwire

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/secret"
)

type vectors struct {
	Now       time.Time `json:"now"`
	Master    string    `json:"master_secret"`
	ProjectID uuid.UUID `json:"project_id"`
	AgentID   uuid.UUID `json:"agent_id"`
	Derived   struct {
		ProjectSecret string `json:"project_secret_hex"`
		HMACSecret    string `json:"hmac_secret"`
		Token         string `json:"token"`
		TokenHash     string `json:"token_hash"`
		Purge         struct {
			Queue string `json:"queue"`
			Depth int64  `json:"depth"`
			Token string `json:"token"`
		} `json:"purge"`
	} `json:"derived"`
	Frames []vector `json:"frames"`
}

type vector struct {
	Name      string `json:"name"`
	Session   string `json:"session"`
	Canonical string `json:"canonical"`
	Bytes     int    `json:"canonical_bytes"`
	SHA256    string `json:"canonical_sha256"`
	HMAC      string `json:"hmac"`
	Wire      string `json:"wire"`
}

func readJSON(t testing.TB, name string, into any) {
	t.Helper()
	b, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, into); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

func readVectors(t testing.TB) vectors {
	t.Helper()
	var v vectors
	readJSON(t, "signatures.json", &v)
	if len(v.Frames) != 5 {
		t.Fatalf("want the five vectors of agent protocol C.9, got %d", len(v.Frames))
	}
	return v
}

func (v vectors) binding(session string) Binding {
	return Binding{Secret: secret.ProjectSecret([]byte(v.Master), v.ProjectID), AgentID: v.AgentID, ProjectID: v.ProjectID,
		Session: session}
}

// verify runs a frame through a fresh verifier.
func (v vectors) verify(session, frame string, now time.Time) error {
	f, err := ParseFrame([]byte(frame))
	if err != nil {
		return err
	}
	defer f.Release()
	return NewVerifier(v.binding(session)).Verify(&f, now)
}

func TestDerivedSecrets(t *testing.T) {
	v := readVectors(t)
	key := secret.ProjectSecret([]byte(v.Master), v.ProjectID)
	if got := hex.EncodeToString(key.Reveal()); got != v.Derived.ProjectSecret {
		t.Errorf("project secret: got %s", got)
	}
	if got := secret.HMACSecretText(key).Reveal(); got != v.Derived.HMACSecret {
		t.Errorf("hmac_secret: got %s", got)
	}
	if got := secret.TokenHash([]byte(v.Master), v.Derived.Token); got != v.Derived.TokenHash {
		t.Errorf("token hash: got %s", got)
	}
	if got := secret.PurgeToken(key, v.Derived.Purge.Queue, v.Derived.Purge.Depth); got != v.Derived.Purge.Token {
		t.Errorf("purge token: got %s", got)
	}
}

func TestVectors(t *testing.T) {
	v := readVectors(t)
	for _, c := range v.Frames {
		t.Run(c.Name, func(t *testing.T) {
			f, err := ParseFrame([]byte(c.Wire))
			if err != nil {
				t.Fatal(err)
			}
			defer f.Release()
			got := v.binding(c.Session).AppendSigned(nil, f.Doc.Root())
			if string(got) != c.Canonical {
				t.Errorf("canonical form\n got %s\nwant %s", got, c.Canonical)
			}
			if sum := sha256.Sum256(got); len(got) != c.Bytes || hex.EncodeToString(sum[:]) != c.SHA256 {
				t.Errorf("canonical form has %d bytes and SHA-256 %x", len(got), sum)
			}
			if f.HMAC != c.HMAC {
				t.Errorf("the wire frame carries hmac %s", f.HMAC)
			}
			if err := NewVerifier(v.binding(c.Session)).Verify(&f, v.Now); err != nil {
				t.Errorf("verify: %v", err)
			}
		})
	}
}

// TestSignerReproducesVectors signs what the vectors hold. V4 is left out: its ts has a one-digit fraction, which
// receivers take and we never write; V5 has an unknown top-level key, which we never write either.
func TestSignerReproducesVectors(t *testing.T) {
	v := readVectors(t)
	for _, c := range v.Frames[:3] {
		f, err := ParseFrame([]byte(c.Wire))
		if err != nil {
			t.Fatal(err)
		}
		s := NewSigner(v.binding(c.Session))
		s.seq = f.Seq - 1
		s.nonce = func(dst *[nonceLen]byte) { copy(dst[:], f.Nonce) }
		out := s.Sign(f.Time, f.Type, f.ID, rawjson.AppendCanonical(nil, f.Payload))
		got, err := ParseFrame(out)
		if err != nil {
			t.Fatal(err)
		}
		if got.HMAC != c.HMAC {
			t.Errorf("%s: got hmac %s, want %s\n%s", c.Name, got.HMAC, c.HMAC, out)
		}
		if canonical, _ := rawjson.Canonical(out); string(canonical) != string(out) {
			t.Errorf("%s: our frames are canonical themselves, got %s", c.Name, out)
		}
		for _, bound := range []string{"agent_id", "project_id", "session_id"} {
			if got.Doc.Root().Has(bound) {
				t.Errorf("%s: %s must not travel", c.Name, bound)
			}
		}
	}
}

func TestPayloadsReproduceVectors(t *testing.T) {
	v := readVectors(t)
	payload := func(i int) string {
		f, err := ParseFrame([]byte(v.Frames[i].Wire))
		if err != nil {
			t.Fatal(err)
		}
		return string(rawjson.AppendCanonical(nil, f.Payload))
	}
	const batch = "ev_00112233445566778899aabbccddeeff"
	if got := string(AppendEventBatchAck(nil, batch, 1, 1)); got != payload(3) {
		t.Errorf("event_batch_ack: got %s, want %s", got, payload(3))
	}
	if got := EventBatchAckID(batch); got != "eba_"+batch {
		t.Errorf("event_batch_ack id: got %s", got)
	}
}

// TestVectorsRefuseChanges holds the negative checks of agents C.9.
func TestVectorsRefuseChanges(t *testing.T) {
	v := readVectors(t)
	for _, c := range v.Frames {
		for i := range len(c.Session) {
			changed := []byte(c.Session)
			changed[i] ^= 1
			if err := v.verify(string(changed), c.Wire, v.Now); !errors.Is(err, ErrSignature) {
				t.Errorf("%s: session changed at %d: got %v", c.Name, i, err)
			}
		}
		if err := v.verify(c.Session+"x", c.Wire, v.Now); !errors.Is(err, ErrSignature) {
			t.Errorf("%s: longer session: got %v", c.Name, err)
		}
		upper := strings.Replace(c.Wire, c.HMAC, strings.ToUpper(c.HMAC), 1)
		if err := v.verify(c.Session, upper, v.Now); !errors.Is(err, ErrSignature) {
			t.Errorf("%s: upper-case hmac: got %v", c.Name, err)
		}
		f, err := ParseFrame([]byte(c.Wire))
		if err != nil {
			t.Fatal(err)
		}
		for _, edge := range []struct {
			now  time.Time
			fail bool
		}{{f.Time.Add(61 * time.Second), true}, {f.Time.Add(-61 * time.Second), true},
			{f.Time.Add(60 * time.Second), false}, {f.Time.Add(-60 * time.Second), false}} {
			if err := v.verify(c.Session, c.Wire, edge.now); errors.Is(err, ErrReplay) != edge.fail || err != nil != edge.fail {
				t.Errorf("%s: now is ts%+v: got %v", c.Name, edge.now.Sub(f.Time), err)
			}
		}
		verifier := NewVerifier(v.binding(c.Session))
		if err := verifier.Verify(&f, v.Now); err != nil {
			t.Fatal(err)
		}
		if err := verifier.Verify(&f, v.Now); !errors.Is(err, ErrReplay) {
			t.Errorf("%s: seq repeated: got %v", c.Name, err)
		}
	}
	v5 := v.Frames[4]
	for _, remove := range []string{`, "x_future": "kept"`, `"Z": 3, `} {
		if !strings.Contains(v5.Wire, remove) {
			t.Fatalf("V5 does not hold %s", remove)
		}
		if err := v.verify(v5.Session, strings.Replace(v5.Wire, remove, "", 1), v.Now); !errors.Is(err, ErrSignature) {
			t.Errorf("V5 without %s: got %v", remove, err)
		}
	}
}

func TestNumberVectors(t *testing.T) {
	var v struct {
		Numbers []struct{ Token, Canonical string }
	}
	readJSON(t, "numbers.json", &v)
	if len(v.Numbers) < 30 {
		t.Fatalf("the table has only %d rows", len(v.Numbers))
	}
	for _, c := range v.Numbers {
		if got, err := rawjson.Canonical([]byte(c.Token)); err != nil || string(got) != c.Canonical {
			t.Errorf("%s: got %s, %v; want %s", c.Token, got, err, c.Canonical)
		}
	}
}
