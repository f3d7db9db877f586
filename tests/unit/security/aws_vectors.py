#!/usr/bin/env python3
"""Prints the signatures that aws_test.cc expects. Needs: pip install aws-msk-iam-sasl-signer-python==1.0.2"""

import base64
import datetime
import os
from unittest import mock

from aws_msk_iam_sasl_signer import MSKAuthTokenProvider
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

NOW = datetime.datetime(2023, 11, 14, 22, 13, 20)  # ManualClock's start
FORM = "Action=AssumeRole&Version=2011-06-15&RoleArn=arn%3Arole&RoleSessionName=orders&ExternalId=x"

with mock.patch("botocore.auth.get_current_datetime", return_value=NOW):
    for session in ("", "a b+/=~"):
        os.environ.update(AWS_ACCESS_KEY_ID="AKID", AWS_SECRET_ACCESS_KEY="secret", AWS_SESSION_TOKEN=session)
        print(base64.urlsafe_b64decode(MSKAuthTokenProvider.generate_auth_token("eu-west-1")[0] + "==").decode())
    request = AWSRequest("POST", "https://sts.us-west-2.amazonaws.com/", data=FORM)
    SigV4Auth(Credentials("AKID", "secret", "session"), "sts", "us-west-2").add_auth(request)
    print(request.headers["Authorization"])
