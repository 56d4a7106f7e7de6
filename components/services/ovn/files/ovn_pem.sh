# shellcheck shell=bash
# What everyone has who speaks with OVN's databases. PEM (certificate and key), CA (the certificate alone),
# OWNER (whose group reads PEM, if not neutron's).

ovn_pem() {
    secret_file OVN_PEM "$PEM" root "${OWNER:-neutron}" 0640
    sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' "$PEM" | put_file "$CA" root root 0644
}
