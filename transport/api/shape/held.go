package shape

// HeldItem is work that waits for a decision after a restore.
type HeldItem struct {
	ID      string  `json:"id"`
	Kind    string  `json:"kind"`
	Project *string `json:"project" doc:"null: it belongs to the archive"`
	Name    string  `json:"name"`
	Detail  string  `json:"detail"`
	DueAt   Time    `json:"due_at"`
}

// Held is the response of GET /held.
type Held struct {
	Items      []HeldItem `json:"items"`
	Total      int        `json:"total" doc:"Also those beyond the limit"`
	RestoredAt *Time      `json:"restored_at"`
	BackupAt   *Time      `json:"backup_at" doc:"null: not known"`
}

// HeldDecided is the response to running or skipping held work.
type HeldDecided struct {
	Decided int           `json:"decided"`
	Refused []HeldRefusal `json:"refused"`
}

// HeldRefusal is an item that was not decided.
type HeldRefusal struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// MaxHeldIDs is the most ids of one request.
const MaxHeldIDs = 1000

// HeldRequest is a POST that runs or skips items.
type HeldRequest struct {
	Path string
	HeldSelection
}

// Path is the route that decides the item. verb is run or skip.
func (it HeldItem) Path(verb string) string {
	if it.Project == nil {
		return "/archive/held/" + verb
	}
	return "/projects/" + *it.Project + "/held/" + verb
}

// HeldRequests are the requests that decide the items.
func HeldRequests(items []HeldItem, verb string) (all []HeldRequest) {
	open := map[string]int{} // by path, the index of the request that is being filled
	for _, it := range items {
		path := it.Path(verb)
		i, found := open[path]
		if !found || len(all[i].IDs) == MaxHeldIDs {
			i, all = len(all), append(all, HeldRequest{Path: path})
			open[path] = i
		}
		all[i].IDs = append(all[i].IDs, it.ID)
	}
	return all
}
