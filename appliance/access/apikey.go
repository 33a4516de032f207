package access

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/google/uuid"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/store"
)

// APIKey is a credential for REST and CLI. The key itself exists only as a hash.
type APIKey struct {
	ID         uuid.UUID
	Name       string
	Prefix     string
	Role       Role
	Scopes     []string
	ProjectID  *uuid.UUID
	PersonID   uuid.UUID // whose rights bound it: who made it, or the key that made it; uuid.Nil: nobody's
	CreatedBy  string
	CreatedAt  time.Time
	ExpiresAt  *time.Time
	LastUsedAt *time.Time
	RevokedAt  *time.Time
}

const (
	maxKeyDays = 3650 // agents H.7
	// keyPrefixLen is how much of a key is kept for people to recognise it: the common start and 6 of 43 characters.
	keyPrefixLen = len(secret.APIKeyPrefix) + 6
	minKeyLen    = 32 // of a key that was not made here
)

// NewAPIKey asks for an API key.
type NewAPIKey struct {
	Name          string
	Role          Role
	Scopes        []string   // empty: DefaultScopes of the role
	ProjectID     *uuid.UUID // nil: every project
	ExpiresInDays *int       // nil: never
	IfMissing     bool       // Conflict if its maker has a key of this name and project
}

func (n *NewAPIKey) validate() error {
	if err := CheckLabel("name", n.Name); err != nil {
		return err
	}
	if err := checkRole(n.Role); err != nil {
		return err
	}
	if n.ExpiresInDays != nil && (*n.ExpiresInDays < 1 || *n.ExpiresInDays > maxKeyDays) {
		return fault.Field("expires_in_days", "must be 1..%d", maxKeyDays)
	}
	return checkScopes(n.Scopes)
}

// CreateAPIKey makes a key and returns it with its text, which exists only here. Invalid for a bad field or an unknown
// project, Forbidden when the key would have more than its maker.
func (d *Directory) CreateAPIKey(ctx context.Context, who Principal, n NewAPIKey) (APIKey, secret.Text, error) {
	if err := n.validate(); err != nil {
		return APIKey{}, secret.Text{}, err
	}
	scopes := slices.Clone(n.Scopes)
	if len(scopes) == 0 {
		scopes = DefaultScopes(n.Role)
	}
	slices.Sort(scopes)
	n.Scopes = slices.Compact(scopes)
	if err := mayGrant(who, n.Role, n.Scopes, n.ProjectID); err != nil {
		return APIKey{}, secret.Text{}, err
	}
	text := secret.NewAPIKey()
	k, hash := d.keyRecord(n, text, who.ID)
	err := d.st.Update(ctx, "create api key", func(tx *store.Tx) error { return d.storeKey(tx, who, &k, n, hash) })
	if err != nil {
		return APIKey{}, secret.Text{}, err
	}
	return k, text, nil
}

// keyRecord makes the record of a key and the hash that proves it.
func (d *Directory) keyRecord(n NewAPIKey, text secret.Text, by string) (APIKey, string) {
	k := APIKey{ID: uuid.New(), Name: n.Name, Prefix: text.Reveal()[:keyPrefixLen], Role: n.Role, Scopes: n.Scopes,
		ProjectID: n.ProjectID, CreatedBy: by}
	return k, secret.APIKeyHash(d.secrets.Current.Reveal(), text.Reveal())
}

func (d *Directory) storeKey(tx *store.Tx, who Principal, k *APIKey, n NewAPIKey, hash string) error {
	// A key stored after the revocation of its maker would escape it.
	if revoked, err := right.MakerRevoked(tx, who.ID); err != nil || revoked {
		return cmp.Or(err, invalidKey())
	}
	k.PersonID, k.CreatedAt, k.ExpiresAt = who.PersonID, tx.Now(), nil
	if n.ExpiresInDays != nil {
		at := k.CreatedAt.Add(time.Duration(*n.ExpiresInDays) * 24 * time.Hour)
		k.ExpiresAt = &at
	}
	var project int64
	meta := map[string]any{"name": k.Name, "prefix": k.Prefix, "role": k.Role, "scopes": k.Scopes}
	if k.ProjectID != nil {
		p, err := ProjectByID(tx, *k.ProjectID)
		if fault.Is(err, fault.NotFound) || err == nil && !p.IsActive {
			return fault.Field("project_id", "must be the id of an active project")
		}
		if err != nil {
			return err
		}
		project = p.No
		meta["project_id"] = p.ID.String()
	}
	if n.IfMissing {
		if has, err := hasKeyLike(tx, *k, project); err != nil || has {
			return cmp.Or[error](err, fault.New(fault.Conflict, "an API key named %q exists", k.Name))
		}
	}
	if err := insertAPIKey(tx, *k, hash); err != nil {
		return err
	}
	return Record(tx, d.log, who, "api_key.created", project, "api_key", k.ID.String(), meta)
}

// recordKey audits a change of an API key, in the project that it is bound to.
func (d *Directory) recordKey(tx *store.Tx, who Principal, action string, id uuid.UUID, meta map[string]any) error {
	k, err := apiKeyByID(tx, id)
	if err != nil {
		return err
	}
	var p Project
	if k.ProjectID != nil {
		if p, err = ProjectByID(tx, *k.ProjectID); err != nil {
			return err
		}
	}
	meta["name"], meta["prefix"] = k.Name, k.Prefix
	return Record(tx, d.log, who, action, p.No, "api_key", id.String(), meta)
}

// ListAPIKeys returns the keys that are not revoked and that the principal may see, by name.
func (d *Directory) ListAPIKeys(ctx context.Context, who Principal) ([]APIKey, error) {
	return d.listKeys(ctx, who, false)
}

// ListRevokedAPIKeys is ListAPIKeys for the revoked ones.
func (d *Directory) ListRevokedAPIKeys(ctx context.Context, who Principal) ([]APIKey, error) {
	return d.listKeys(ctx, who, true)
}

// APIKey finds a key, revoked or not. NotFound for one that the principal may not see.
func (d *Directory) APIKey(ctx context.Context, who Principal, id uuid.UUID) (APIKey, error) {
	return store.Get(ctx, d.st, func(tx store.Reader) (APIKey, error) { return who.managedKey(tx, id, false) })
}

func (p Principal) managedKey(tx store.Reader, id uuid.UUID, write bool) (APIKey, error) {
	k, err := apiKeyByID(tx, id)
	if err == nil && !p.manages(k, write) {
		return APIKey{}, fault.New(fault.NotFound, "API key not found")
	}
	return k, fault.Named(err, "API key")
}

func (d *Directory) listKeys(ctx context.Context, who Principal, revoked bool) ([]APIKey, error) {
	out, err := store.Get(ctx, d.st, func(tx store.Reader) ([]APIKey, error) { return listAPIKeys(tx, revoked) })
	return slices.DeleteFunc(out, func(k APIKey) bool { return !who.manages(k, false) }), err
}

// manages reports whether a principal that was admitted to keys may see, or revoke, this one. People have their own keys, and
// those of the projects where they are admins.
func (p Principal) manages(k APIKey, write bool) bool {
	if !p.Personal() {
		return Reaches(p, k.ProjectID) == nil
	}
	return p.Kind == KindPerson && k.PersonID == p.PersonID || Authorize(p, "auth", write, Admin, k.ProjectID) == nil
}

// HasNoAPIKey reports whether the database never had a key: then the appliance starts for the first time.
func (d *Directory) HasNoAPIKey(ctx context.Context) (bool, error) {
	any, err := store.Get(ctx, d.st, anyAPIKey)
	return !any && err == nil, err
}

// EnsureAdminKey stores the given text as the first API key, an admin's without an end, unless the database ever had a
// key. The caller has put the text where its operator finds it before: a crash in between loses nothing. Invalid for a
// text that is no API key.
func (d *Directory) EnsureAdminKey(ctx context.Context, text secret.Text) error {
	if key := text.Reveal(); !strings.HasPrefix(key, secret.APIKeyPrefix) || len(key) < minKeyLen || len(key) > maxCredential ||
		strings.ContainsFunc(key, unicode.IsSpace) {
		return fault.Field("admin key", "must start with %s and have %d..%d characters without spaces", secret.APIKeyPrefix,
			minKeyLen, maxCredential)
	}
	n := NewAPIKey{Name: "admin", Role: Admin, Scopes: DefaultScopes(Admin)}
	k, hash := d.keyRecord(n, text, "first start")
	return d.st.Update(ctx, "create first api key", func(tx *store.Tx) error {
		if any, err := anyAPIKey(tx); err != nil || any {
			return err
		}
		return d.storeKey(tx, Principal{}, &k, n, hash)
	})
}
