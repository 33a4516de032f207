package shape

// Content is one piece of content over all daemons, and whether it is safe.
type Content struct {
	Key      string          `json:"key"`
	Name     string          `json:"name"`
	Identity ContentIdentity `json:"identity"`
	Bytes    uint64          `json:"bytes"`
	Files    uint32          `json:"files"`
	Verdict  string          `json:"verdict"`
	Reason   string          `json:"reason"`
	// Independent counts the sound copies that would not be lost together.
	Independent int        `json:"independent"`
	Copies      []Copy     `json:"copies"`
	Pairs       []CopyPair `json:"pairs"`
}

// Remedy says what would make the content safer, where the reason does not; "" otherwise.
func (c Content) Remedy() string {
	switch c.Verdict {
	case "single":
		return "to be safe, it needs a second copy on another disk"
	case "shared":
		return "they would be lost together, also if two daemons hold them; to be safe, it needs a copy on another disk"
	}
	return ""
}

// Copy is one copy of some content.
type Copy struct {
	DaemonID    string  `json:"daemon_id"`
	Daemon      string  `json:"daemon"`
	Online      bool    `json:"online"`
	CanScrub    bool    `json:"can_scrub"`
	ResourceID  string  `json:"resource_id"`
	Root        string  `json:"root"`
	RelativeDir string  `json:"relative_dir"`
	FreeBytes   *uint64 `json:"free_bytes"`
	SeenAt      Time    `json:"seen_at"`
	Complete    bool    `json:"complete"`
	Verifying   bool    `json:"verifying"` // by a job that has not committed it, or by its torrent client
	Claimed     bool    `json:"claimed"`   // complete only by its torrent client's word
	ReadAt      *Time   `json:"read_at"`
	ReadByJob   *string `json:"read_by_job"` // null: by a scrub, or never
	// SinceRead is "changed" if the reading has ended because a file has another size or mtime or was missing, and "touched" if
	// only an inode or ctime differs. ChangedFile is the first such file, if it is known.
	SinceRead   *string `json:"since_read"`
	ChangedFile *string `json:"changed_file"`
	RottenFiles int     `json:"rotten_files"`
	RottenSince *Time   `json:"rotten_since"`
	Scrub       *Scrub  `json:"scrub"`
}

// Change is SinceRead; "" for null.
func (x Copy) Change() string {
	if x.SinceRead == nil {
		return ""
	}
	return *x.SinceRead
}

// ChangeText says in plain words what SinceRead means for the copy; "" for null.
func (x Copy) ChangeText() string {
	what := "a file"
	if x.ChangedFile != nil {
		what = *x.ChangedFile
	}
	switch x.Change() {
	case "changed":
		return what + " was modified or missing after the last verification, which no longer counts"
	case "touched":
		return what + " has a new inode or ctime, as after a remount, a new hard link or an edit that kept the mtime; the copy still " +
			"counts, but no evict relies on it until it is read again"
	}
	return ""
}

// ScrubQueued reports a copy that is to be read again because of a change, and whose daemon has not begun to.
func (x Copy) ScrubQueued() bool {
	return x.SinceRead != nil && x.Complete && x.RottenFiles == 0 && (x.Scrub == nil || !x.Scrub.Running)
}

// Scrub is what a daemon tells of reading one copy back.
type Scrub struct {
	Running     bool      `json:"running"` // asked for or begun, also while it rests
	DoneBytes   uint64    `json:"done_bytes"`
	TotalBytes  uint64    `json:"total_bytes"`
	EndedAt     *Time     `json:"ended_at"`
	EditedFiles uint32    `json:"edited_files"`
	Findings    []Finding `json:"findings"`
	Problem     *string   `json:"problem"`
}

// Finding is a file that is not as it was.
type Finding struct {
	Path string `json:"path"`
	Kind string `json:"kind"`
}

// CopyPair tells what two copies share: yes, no or unknown. A and B are their places in the list.
type CopyPair struct {
	A           int    `json:"a"`
	B           int    `json:"b"`
	SharesBytes string `json:"shares_bytes"`
	SharesDisk  string `json:"shares_disk"`
}

// ContentPage is a page of content, with what holds for all pages.
type ContentPage struct {
	Page[Content]
	ContentTotals
}

// ContentTotals tell how the content that a filter chooses stands, and how old that knowledge is.
type ContentTotals struct {
	Counts        map[string]int `json:"counts"`   // by verdict
	Unhashed      int            `json:"unhashed"` // resources without a verdict, for their daemons have not hashed them yet
	MaxAgeSeconds int64          `json:"max_age_seconds"`
	Daemons       []Holder       `json:"daemons"`
}

// Holder is a daemon as far as its copies are concerned.
type Holder struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Online   bool   `json:"online"`
	CanScrub bool   `json:"can_scrub"`
	// MissesWrites: it is too old to notice files that were written since they were read.
	MissesWrites bool  `json:"misses_writes"`
	ListedAt     *Time `json:"listed_at"` // when it last told all its resources
	Unhashed     int   `json:"unhashed"`  // resources that it left out then
}

// ScrubOrder names the copies that are being read back, as they were before.
type ScrubOrder struct {
	Copies []Copy `json:"copies"`
}

// Sweeps tell what each daemon was asked to read back.
type Sweeps struct {
	Daemons []Sweep `json:"daemons"`
}

// Sweep is what one daemon was asked to read back.
type Sweep struct {
	ID       string  `json:"id"`
	Name     string  `json:"name"`
	Copies   int     `json:"copies"`
	Bytes    uint64  `json:"bytes"`
	Unhashed int     `json:"unhashed"` // resources that are left out
	Refusal  *string `json:"refusal"`  // why it was asked nothing
}

// MendPreview is the preview of the job that mends a copy.
type MendPreview struct {
	Preview
	Rotten Copy `json:"rotten"`
	From   Copy `json:"from"`
}
