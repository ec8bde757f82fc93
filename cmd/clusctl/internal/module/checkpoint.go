package module

import "clusd/opnums/client"

// The function numbers of CLUSCTL_RESOURCE_{GET,ADD,DELETE}_CRYPTO_CHECKPOINT(S).
const (
	getCryptoCheckpoints   = 0xb5
	addCryptoCheckpoint    = 0x4000ae
	deleteCryptoCheckpoint = 0x4000b2
)

func checkpoints(_ *client.Client, o *client.Object) (any, error) {
	paths, err := o.Checkpoints()
	if err != nil {
		return nil, err
	}
	keys, err := o.Texts(getCryptoCheckpoints)
	return Row{"Registry": paths, "Crypto": keys}, err
}

// AddCryptoCheckpoint lists TYPE\PROVIDER\KEY for a resource.
func AddCryptoCheckpoint(_ *client.Client, o *client.Object, args []string) error {
	return o.Tell(addCryptoCheckpoint, args[0])
}

// RemoveCryptoCheckpoint undoes AddCryptoCheckpoint.
func RemoveCryptoCheckpoint(_ *client.Client, o *client.Object, args []string) error {
	return o.Tell(deleteCryptoCheckpoint, args[0])
}
