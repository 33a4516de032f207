package shape

// MasterSecret is how the server's master secrets fit its database.
type MasterSecret struct {
	Matches             bool             `json:"matches"`
	Fingerprint         string           `json:"fingerprint"`
	DatabaseFingerprint string           `json:"database_fingerprint"`
	Lost                []LostCredential `json:"lost"`
}

// LostCredential depends on a master secret that the server does not have.
type LostCredential struct {
	Kind     string  `json:"kind"`
	Project  *string `json:"project"`
	Name     string  `json:"name"`
	Remedy   string  `json:"remedy"`
	Accepted bool    `json:"accepted"`
}
