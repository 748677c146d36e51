// The files of a backup in a bucket of an S3-compatible service (docs/internals/backup-format.md).
//
// An object can't be appended to. So a large file is a sequence of *segments*, each an object whose name
// ends with its offset. Each sync writes one. Small segments are joined once, so no byte is uploaded more
// than twice. A file that another tool has uploaded as one object is read as well.
//
// The lock is a lease: an object that names its holder and the time. Each write of it is conditional, so
// only one of several writers gets it. The holder renews it while it works, and fails once it finds another
// name there. A primary of a replica set takes the lease from a former primary at once.
//
// Thread safety: as a BackupStore.
#pragma once

#include <memory>
#include <string>

#include "server/backup/backup_store.h"
#include "server/backup/s3_client.h"

namespace syntropy {

/// `url` is "s3://bucket[/prefix]", and `endpoint` as in S3Options. Sends nothing yet.
/// kInvalidArgument: the URL or the credentials can't be used.
Result<std::unique_ptr<BackupStore>> make_s3_store(const std::string& url, std::string endpoint,
                                                   const BackupWriter& writer = {});

}  // namespace syntropy
