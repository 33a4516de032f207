package shape

// The values of RecoveryStatus.Kit.
const (
	KitMissing  = "missing"
	KitOutdated = "outdated"
	KitCurrent  = "current"
)

// RecoveryStatus says how well the server is prepared for the loss of its machine. It is advice, and degrades nothing.
type RecoveryStatus struct {
	Kit        string `json:"kit" doc:"missing, outdated or current"`
	KitSavedAt *Time  `json:"kit_saved_at"`
	SameDisk   bool   `json:"backups_on_same_disk" doc:"Scheduled backups share the database's file system, and none is off-site"`
	LocalOnly  bool   `json:"backups_local_only,omitempty" doc:"Scheduled backups are neither off-site nor on a network share"`
	OffsiteSet bool   `json:"offsite_configured,omitempty" doc:"A bucket is configured, whether or not a backup has arrived"`
	Replica    string `json:"replica,omitempty" doc:"The Litestream replica: current, failing or unreported. Absent without one"`
}

// ExportRecoveryKit asks for a kit.
type ExportRecoveryKit struct {
	Passphrase string `json:"passphrase" check:"required" limit:"min=12,max=1024"`
}

// RecoveryKit is an encrypted kit.
type RecoveryKit struct {
	File   string `json:"file" doc:"Base64"`
	Digest string `json:"digest"`
}

// SavedRecoveryKit names the kit that was saved.
type SavedRecoveryKit struct {
	Digest string `json:"digest" check:"required,max=64"`
}
