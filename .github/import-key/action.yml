name: Import the signing key
description: Adds the key to the keyring of gpg, and sets the variable KEY to its fingerprint. Does nothing without a key.
inputs:
  key:
    description: An exported secret key without a passphrase.
    required: false
runs:
  using: composite
  steps:
    - if: inputs.key != ''
      run: |
        gpg --batch --import <<<"$SIGNING_KEY"
        gpg --list-secret-keys --with-colons | awk -F: '$1 == "fpr" && !found++ { print "KEY=" $10 }' >>"$GITHUB_ENV"
      shell: bash
      env:
        SIGNING_KEY: ${{ inputs.key }}
