"""Derives all of a stack's passwords, keys and certificates from one random seed. Every run gives the same values.

Steps mention secrets only by name. One step per node, `machine.secrets`, writes their values into
/etc/halab/secrets.env. Passwords stand there as they are, and keys and files in base64.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import struct
import uuid
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from ipaddress import IPv4Address

lazy from cryptography import x509
lazy from cryptography.hazmat.primitives import hashes, serialization
lazy from cryptography.hazmat.primitives.asymmetric import ec, ed25519
lazy from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from halab.components.variant import Service

#: The secrets that are random bytes, each with its length.
KEYS = {
    **{name: length for service in Service for name, length in service.facts.keys.items()},
    "COROSYNC_AUTHKEY": 256,
    "PACEMAKER_AUTHKEY": 4096,
    "FENCE_KEY": 512,
}
#: Fernet keys (32 bytes, urlsafe base64 text); keystone's first repository files, of the same number.
FERNET = ("FERNET_0", "FERNET_1", "CREDENTIAL_0", "CREDENTIAL_1")
#: The certificate and key of the cloud's endpoints as one PEM (HAProxy's form).
ENDPOINT_PEM = "ENDPOINT_PEM"
#: The certificate and key by which OVN's daemons and their clients know each other, as one PEM. It signs itself and
#: they trust no other: what the CA signs is let into Galera and the endpoints.
OVN_PEM = "OVN_PEM"
#: The certificate, CA and private key by which instances' consoles and their proxy know each other, as one PEM. The
#: CA signs nothing else.
CONSOLE_PEM = "CONSOLE_PEM"
#: The same for the computes' libvirt, which moves running instances from one to another.
LIBVIRT_PEM = "LIBVIRT_PEM"
#: The SSH key with which a keystone node asks its peers for their fernet keys, and their host keys as known_hosts.
KEYSTONE_SSH, KEYSTONE_HOSTS = "KEYSTONE_SSH", "KEYSTONE_HOSTS"
#: These secrets contain host names, so `value` cannot derive them from the seed alone.
NAMED = frozenset({ENDPOINT_PEM, LIBVIRT_PEM, KEYSTONE_HOSTS})
#: The SSH key with which nova logs in to the other computes.
NOVA_SSH = "NOVA_SSH"
#: The stack's CA certificate, for nodes that ask the endpoints; not secret, but handed over the same way.
CA_PEM = "CA_PEM"
#: The version of a new cloud's seed. A cloud of version 1 has no id, and its certificates expire after 825 days.
VERSION = 2
#: How a certificate says that it does not expire (RFC 5280, 4.1.2.5).
_NEVER = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
_P256_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551


def _pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


@dataclass(frozen=True)
class Secrets:
    """The secrets of a stack, from its `seed` of 32 random bytes. Its certificates are valid from the time it was
    `made`.

    A cloud keeps the `version` that it was made with, so that its derived secrets never change.
    """

    seed: bytes
    made: datetime
    version: int = VERSION

    @property
    def cloud_id(self) -> str:
        """The UUID that marks the cloud's libvirt objects. It is not secret. Empty for a cloud of version 1."""
        return str(uuid.UUID(bytes=self.bytes("cloud-id", 16), version=4)) if self.version > 1 else ""

    @property
    def expires(self) -> datetime:
        """When the cloud's certificates expire."""
        return _NEVER if self.version > 1 else self.made.replace(microsecond=0) + timedelta(days=824)

    def bytes(self, name: str, size: int) -> bytes:
        """Derive `size` bytes from the seed and the name, by HMAC-SHA256 in counter mode (NIST SP 800-108)."""
        blocks = (
            hmac.digest(self.seed, name.encode() + b"\0" + counter.to_bytes(4, "big"), hashlib.sha256)
            for counter in range(-(-size // 32))
        )
        return b"".join(blocks)[:size]

    def value(self, name: str) -> str:
        """The secret's value in secrets.env, on one line without quotes or blanks. A password has 48 hex digits."""
        if name in KEYS:
            return base64.b64encode(self.bytes(name, KEYS[name])).decode()
        if name.startswith("FENCE_KEY_"):  # of a lab host
            return base64.b64encode(self.bytes(name, KEYS["FENCE_KEY"])).decode()
        if name in FERNET:
            return base64.urlsafe_b64encode(self.bytes(name, 32)).decode()
        if name.startswith("CEPH_"):
            # A cephx key: its type (AES), the time of its creation, and its length.
            return base64.b64encode(struct.pack("<HIIH", 1, 1, 0, 16) + self.bytes(name, 16)).decode()
        if name == CA_PEM:
            return base64.b64encode(self.ca_pem.encode()).decode()
        if name == OVN_PEM:
            return base64.b64encode(self._ovn_pem.encode()).decode()
        if name == CONSOLE_PEM:
            authority = self._authority("halab console CA", "console-ca")
            return self._identity("halab console", "console", authority, "console-ca")
        if name in (NOVA_SSH, KEYSTONE_SSH):
            return base64.b64encode(self.ssh_private(name.removesuffix("_SSH").lower()).encode()).decode()
        if name in NAMED:
            raise ValueError(f"{name} needs names: use {name.lower()}")
        return self.bytes(name, 24).hex()

    def ssh_private(self, name: str) -> str:
        """An ed25519 private key in OpenSSH's format, for `client` or a node's host key."""
        key = ed25519.Ed25519PrivateKey.from_private_bytes(self.bytes(f"ssh/{name}", 32))
        return _openssh(key, self.bytes(f"ssh-check/{name}", 4))

    def ssh_public(self, name: str) -> str:
        """The `ssh-ed25519 AAAA…` line (no comment) of `ssh_private(name)`."""
        key = ed25519.Ed25519PrivateKey.from_private_bytes(self.bytes(f"ssh/{name}", 32))
        encoded = key.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
        return encoded.decode()

    def keystone_hosts(self, nodes: Iterable[str]) -> str:
        """known_hosts for the given nodes, in base64."""
        return base64.b64encode("".join(f"{node} {self.ssh_public(node)}\n" for node in nodes).encode()).decode()

    def _ec(self, name: str) -> ec.EllipticCurvePrivateKey:
        scalar = int.from_bytes(self.bytes(f"ec/{name}", 40), "big") % (_P256_ORDER - 1) + 1
        return ec.derive_private_key(scalar, ec.SECP256R1())

    def _certificate(
        self,
        subject: str,
        key: ec.EllipticCurvePrivateKey,
        extensions: Iterable[tuple[x509.ExtensionType, bool]],
        issuer: str = "halab stack CA",
        signer: str = "ca",
    ) -> x509.Certificate:
        start = self.made.replace(microsecond=0) - timedelta(days=1)
        builder = (
            x509.CertificateBuilder()
            .subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, subject)]))
            .issuer_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, issuer)]))
            .public_key(key.public_key())
            .serial_number(int.from_bytes(self.bytes(f"serial/{subject}", 16), "big") >> 1 | 1)
            .not_valid_before(start)
            .not_valid_after(self.expires)
        )
        for extension, critical in extensions:
            builder = builder.add_extension(extension, critical)
        return builder.sign(self._ec(signer), hashes.SHA256(), ecdsa_deterministic=True)

    def _authority(self, subject: str, name: str) -> x509.Certificate:
        """A CA that signs itself. RFC 5280."""
        key = self._ec(name)
        usage = x509.KeyUsage(False, False, False, False, False, True, True, False, False)
        extensions: list[tuple[x509.ExtensionType, bool]] = [
            (x509.BasicConstraints(True, 0), True),
            (usage, True),
            (x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False),
        ]
        return self._certificate(subject, key, extensions, issuer=subject, signer=name)

    def _identity(
        self, subject: str, name: str, ca: x509.Certificate, signer: str, *names: tuple[x509.ExtensionType, bool]
    ) -> str:
        """A certificate that `ca` has signed, that CA's certificate and the private key: as one PEM, in base64."""
        key = self._ec(name)
        extensions: list[tuple[x509.ExtensionType, bool]] = [
            (x509.BasicConstraints(False, None), True),
            *names,
            (x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]), False),
            (x509.AuthorityKeyIdentifier.from_issuer_public_key(self._ec(signer).public_key()), False),
        ]
        issuer = str(ca.subject.get_attributes_for_oid(NameOID.COMMON_NAME)[0].value)
        certificate = self._certificate(subject, key, extensions, issuer, signer)
        pem = serialization.Encoding.PEM
        return base64.b64encode(certificate.public_bytes(pem) + ca.public_bytes(pem) + _pem(key)).decode()

    @cached_property
    def _ca(self) -> x509.Certificate:
        return self._authority("halab stack CA", "ca")

    @property
    def ca_pem(self) -> str:
        """The stack's CA certificate (public)."""
        return self._ca.public_bytes(serialization.Encoding.PEM).decode()

    @cached_property
    def _ovn_pem(self) -> str:
        key = self._ec("ovn")
        extensions: list[tuple[x509.ExtensionType, bool]] = [(x509.BasicConstraints(True, 0), True)]
        certificate = self._certificate("halab OVN", key, extensions, issuer="halab OVN", signer="ovn")
        return (certificate.public_bytes(serialization.Encoding.PEM) + _pem(key)).decode()

    def endpoint_pem(self, names: Iterable[str], addresses: Iterable[IPv4Address]) -> str:
        """Certificate, CA and private key for the given DNS names and addresses, base64 of the joined PEM."""
        alternatives = [x509.DNSName(name) for name in names] + [x509.IPAddress(ip) for ip in addresses]
        named = (x509.SubjectAlternativeName(alternatives), False)
        return self._identity("endpoints", "endpoint", self._ca, "ca", named)

    def libvirt_pem(self, names: Iterable[str]) -> str:
        """Certificate, CA and private key for the given DNS names, base64 of the joined PEM."""
        named = (x509.SubjectAlternativeName([x509.DNSName(name) for name in names]), False)
        authority = self._authority("halab libvirt CA", "libvirt-ca")
        return self._identity("halab libvirt", "libvirt", authority, "libvirt-ca", named)


def _openssh(key: ed25519.Ed25519PrivateKey, check: bytes) -> str:
    """The key in OpenSSH's format (PROTOCOL.key).

    The library would take a random check value, so its text would vary.
    """

    def string(data: bytes) -> bytes:
        return len(data).to_bytes(4, "big") + data

    raw = serialization.Encoding.Raw
    public = key.public_key().public_bytes(raw, serialization.PublicFormat.Raw)
    private = key.private_bytes(raw, serialization.PrivateFormat.Raw, serialization.NoEncryption())
    blob = string(b"ssh-ed25519") + string(public)
    inner = check * 2 + string(b"ssh-ed25519") + string(public) + string(private + public) + string(b"")
    inner += bytes(range(1, 1 + -len(inner) % 8))
    packed = b"openssh-key-v1\0" + string(b"none") + string(b"none") + string(b"")
    packed += (1).to_bytes(4, "big") + string(blob) + string(inner)
    text = base64.b64encode(packed).decode()
    lines = "\n".join(text[i : i + 70] for i in range(0, len(text), 70))
    return f"-----BEGIN OPENSSH PRIVATE KEY-----\n{lines}\n-----END OPENSSH PRIVATE KEY-----\n"
