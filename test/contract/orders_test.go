//go:build unix

package contract

import "encoding/json"

// The ports of each driver. Their names as services are the name of the member, a hyphen and the number.
const (
	ordersPort uint16 = iota + 1
	requestPort
	sendPort
	unreliablePort
	streamPort
)

// An order is a request to the port ordersPort. It makes the driver use its interface.
type order struct {
	// Do is one of:
	//
	//	request, send  call Port of Peer
	//	send each      like send, but await each message, and then note its number
	//	cancel         cancel the request in progress
	//	upload         dial Port of Peer, write Data, read a chunk, write "half", and continue as How says
	//	flood          dial Port of Peer, write Data and then spaces until that fails, and return all that can be read:
	//	               How is "read meanwhile" or "read afterwards"
	//	dial           dial Port of Peer in a block that disposes of the connection
	//	watch          do the act "context" in a listener for the next change of a member
	//	publish, set   with the topic or key Key
	//	subscribe      to Key; note the topic, publisher and data of each message, "gap" for a gap, and "ended" at the end
	//	unsubscribe    close the latest subscription
	//	flush
	//	mistake        make the invalid call that How names
	//	scene          run the function of testdata/scenes.js that How names; only for P2PNat
	//	release        let the handlers of the act "wait" return
	//	close          close the node, note "closed" with the error's code, and let the program end
	//	exit, crash    end the program at once, or by an uncaught error
	//
	// A driver that has attached notes "lost" with the error's code when it has lost its node for good, and also knows:
	//
	//	prepare        keep the order in Data. Each SIGUSR2 begins the oldest one, notes "begun", and later its result as JSON
	Do      string
	How     string // for send: "" for a client, "service" or "all"
	Peer    string
	Port    uint16
	Key     string
	Data    string
	Size    int               // spaces follow Data up to this size
	Count   int               // of sends, which do not await each other; in Data, # stands for their numbers
	Timeout int               // in milliseconds
	Header  map[string]string `json:",omitempty"`
}

// A result is the reply to an order.
type result struct {
	Data           string
	Code           string // empty after a success; "none" for an error without a code
	Message        string
	NotRun         bool
	AppCode        uint32
	HandlerMessage string
	Unconfirmed    int
}

func (r result) String() string {
	r.Data, r.Message = r.Data[:min(len(r.Data), 200)], r.Message[:min(len(r.Message), 200)]
	return string(encode(r))
}

// An act is a message to any other port, or the first chunk of a connection, which is answered with "?". It tells the
// handler what to do.
type act struct {
	// Do is one of:
	//
	//	reply       return Text, with spaces up to Size; on a connection of the peer, write it and close
	//	note        note Text: a driver prints it as a line
	//	nothing     return no value
	//	zero, one   return a number
	//	bug         fail with Text and spaces up to Size, in a function named misbehave
	//	cancelled   end, in misbehave, as a cancelled task of the language does
	//	unusual     end with something that is no ordinary error, such as GeneratorExit
	//	expected    fail with Text and the application code 404
	//	group       the same, inside the language's group of concurrent tasks
	//	refuse      reject the call as busy
	//	nested      pass on the error of a call to the peer that does "refuse"
	//	describe    note the caller, the header "tenant", and whether there is a deadline
	//	context     note the value of a context variable, and then set it
	//	memory      note Text, and return all memory that the message's data leads to
	//	destroy     note Text, and overwrite or transfer that memory
	//	sleep       note "sleeping", and return after Size milliseconds
	//	wait        note "waiting", and then "released" or "cancelled"
	//	read        of a connection: note the remaining data and then "complete", or "reset"; with the Text
	//	            "destroy", transfer the memory of each chunk
	//	end, read   the same, after ending its own data
	Do   string
	Text string `json:",omitempty"`
	Size int    `json:",omitempty"`
}

func (a act) String() string { return string(encode(a)) }

func encode(v any) []byte {
	text, _ := json.Marshal(v) // all types here have only strings and numbers
	return text
}
