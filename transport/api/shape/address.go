package shape

// Address is where people reach the server: server.public_url if IsPublic, or else the main listener as its own machine sees it.
type Address struct {
	URL      string `json:"url"`
	IsPublic bool   `json:"is_public"`

	Authority *Authority `json:"authority,omitempty" doc:"The built-in CA, if server.tls is internal"`
}
