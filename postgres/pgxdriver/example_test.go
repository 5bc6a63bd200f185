package pgxdriver_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
)

// An error from the server has a code, even during login. This server is starting up.
func Example() {
	connector := pgxdriver.Connector{Dial: startingServer}
	_, err := connector.Connect(context.Background(), postgres.ConnectParams{
		Conninfo: postgres.Conninfo{
			"host":     "db1",
			"user":     "app",
			"password": "secret",
			"sslmode":  "disable",
		},
		Session: map[string]string{"application_name": "example"},
	})
	fmt.Println(err)

	var serverErr *postgres.ServerError
	if errors.As(err, &serverErr) && serverErr.Code == postgres.CodeCannotConnectNow {
		fmt.Println("it lives, but does not let us in yet")
	}
	// Output:
	// connect to host=db1 user=app: FATAL: the database system is starting up (SQLSTATE 57P03)
	// it lives, but does not let us in yet
}

// startingServer is an in-memory server that responds like one that is starting up.
func startingServer(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		hello := make([]byte, 1024)
		_, _ = server.Read(hello)
		fields := "SFATAL\x00C57P03\x00Mthe database system is starting up\x00\x00"
		answer := binary.BigEndian.AppendUint32([]byte{'E'}, uint32(4+len(fields)))
		_, _ = server.Write(append(answer, fields...))
	}()
	return client, nil
}
