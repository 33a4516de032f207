package shape

// MaxNewer is where the count of a pinned page's newer rows stops.
const MaxNewer = 100

// PinnedPage is a page that was asked for with a pin. An empty page has no Pin, nor has a list that cannot be pinned.
type PinnedPage[T any] struct {
	Page[T]
	Pin       string `json:"pin"`
	Newer     int    `json:"newer"`
	MoreNewer bool   `json:"more_newer"` // the count stopped before it had come to the pin
}
